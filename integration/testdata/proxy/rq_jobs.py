# Checks that an RQ worker runs each job once and in order, and prints the number completed.
# usage: rq_jobs.py PORT NAME
import itertools
import os
import sys
import threading
import traceback

import redis
from rq import Queue, SimpleWorker

r, name = redis.Redis("127.0.0.1", int(sys.argv[1])), sys.argv[2]
queue = Queue(connection=r)


def report(n):
    r.rpush(name, n)


def produce():
    try:
        for n in itertools.count(1):
            queue.enqueue("rq_jobs.report", n)
            got = int(r.blpop(name)[1])
            assert got == n and queue.failed_job_registry.count == 0, (n, got)
            print(n, flush=True)
    finally:
        traceback.print_exc()
        os._exit(1)


if __name__ == "__main__":
    threading.Thread(target=produce, daemon=True).start()
    SimpleWorker([queue], connection=r).work(logging_level="ERROR")
