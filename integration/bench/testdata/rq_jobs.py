"""Enqueues trivial RQ jobs, runs them in default (forking) workers, and prints both rates as JSON.

Arguments: PORT JOBS WORKERS. The password is in the variable PASSWORD.
"""
import json
import multiprocessing
import os
import sys
import time
import uuid
from datetime import timezone

from redis import Redis
from rq import Queue, Worker
from rq.job import Job

port, count, workers = map(int, sys.argv[1:])
name = uuid.uuid4().hex


def connect():
    return Redis(host="127.0.0.1", port=port, password=os.environ["PASSWORD"] or None)


def work():
    Worker([name], connection=connect()).work(burst=True, logging_level="WARNING")


queue = Queue(name, connection=connect())
began = time.time()
ids = [queue.enqueue("operator.add", i, 1).id for i in range(count)]
enqueue_s = time.time() - began

processes = [multiprocessing.get_context("fork").Process(target=work) for _ in range(workers)]
began = time.time()
for p in processes:
    p.start()
for p in processes:
    p.join()

jobs = Job.fetch_many(ids, connection=queue.connection)
if [job.result for job in jobs] != list(range(1, count + 1)):
    sys.exit("a job has no result, or a wrong one")
# The workers' shutdown is not part of the work.
work_s = max(job.ended_at for job in jobs).replace(tzinfo=timezone.utc).timestamp() - began
print(json.dumps({"enqueue_rps": count / enqueue_s, "work_rps": count / work_s}))
