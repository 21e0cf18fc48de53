#!/bin/sh
fence=$(redislock --attach -k 10s --print fence -w 10m export) || exit

./collect.sh >today.new && mv today.new today.csv || exit
./publish.sh --fence "$fence" today.csv
