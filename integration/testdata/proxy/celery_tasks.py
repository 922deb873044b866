# Checks that a Celery worker runs each task once and in order, and prints the number completed.
# usage: celery_tasks.py PORT NAME
import itertools
import sys
import time

from celery import Celery
from celery.contrib.testing.worker import start_worker

url = "redis://127.0.0.1:" + sys.argv[1]
app = Celery(sys.argv[2], broker=url, backend=url)
app.conf.update(broker_connection_retry=False, task_publish_retry=False)
runs = itertools.count(1)


@app.task
def count():
    return next(runs)


with start_worker(app, perform_ping_check=False):
    for n in itertools.count(1):
        result = count.delay()
        while not result.ready():  # get() waits for a Pub/Sub message, which a crash can lose
            time.sleep(0.02)
        assert result.result == n, (n, result.result)
        print(n, flush=True)
