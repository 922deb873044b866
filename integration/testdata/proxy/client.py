# The workload of proxy_clients_test.go for redis-py.
# usage: client.py PORT NAME [subscribe]
import itertools
import sys
import time

import redis

r, name = redis.Redis("127.0.0.1", int(sys.argv[1])), sys.argv[2]
if len(sys.argv) > 3:
    subscriber = r.pubsub(ignore_subscribe_messages=True)
    subscriber.subscribe(name)
    for message in subscriber.listen():
        print(int(message["data"]), flush=True)

sha = r.script_load("return redis.call('INCR', KEYS[1]) -- " + name)
for n in itertools.count(1):
    got = r.pipeline(transaction=False).incr(name).incr(name).execute()
    got += r.pipeline().incr(name).incr(name).execute()
    got.append(r.evalsha(sha, 1, name))
    r.rpush(name + ":out", n)
    got.append(int(r.blpop(name + ":in")[1]))
    assert got == [*range(5 * n - 4, 5 * n + 1), n], (n, got)
    r.publish(name, n)
    print(n, flush=True)
    time.sleep(0.005)
