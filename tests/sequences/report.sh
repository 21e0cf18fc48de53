#!/bin/sh
# The job reports its start, and ends when it reads its exit status.
# With the argument `trap`, it cleans up after TERM, and then ends with 0.
[ "${1-}" != trap ] || trap 'sleep 0.2; exit 0' TERM
echo "job $$ ${REDISLOCK_FENCE-0}"
read -r status
exit "$status"
