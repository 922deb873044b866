# Counts with default options and no error handling, and prints the number of each increment.
# usage: cluster.py CLIENT ADDRESS PASSWORD
import itertools
import sys
import time

from redis.cluster import RedisCluster

name, addr, password = sys.argv[1:]
cluster = RedisCluster.from_url("redis://" + addr, password=password)
for n in itertools.count():
    count = cluster.incr("%s:%d" % (name, n % 16))
    print(n + 1 if count == n // 16 + 1 else "increment %d returned %d" % (n, count), flush=True)
    time.sleep(0.01)
