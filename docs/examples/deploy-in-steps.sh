#!/bin/sh
REDISLOCK_TOKEN=$(redislock --acquire -w 30m -t 15m deploy) || exit
export REDISLOCK_TOKEN # pass it to the next step as a secret

./build.sh || exit
redislock --extend deploy || exit
./deploy.sh || exit
redislock --release deploy
