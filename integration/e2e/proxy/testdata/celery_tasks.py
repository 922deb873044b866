# Checks that a Celery worker runs each task once and in order.
import itertools
import os
import sys
import threading
import time
import traceback

from celery import Celery

url = "redis://:%(PASSWORD)s@127.0.0.1:%(PORT)s" % os.environ
app = Celery(sys.argv[1], broker=url, backend=url)
runs = itertools.count(1)


@app.task
def count():
    return next(runs)


def produce():
    try:
        for n in itertools.count(1):
            result = count.delay()
            while not result.ready():  # get() relies on a SUBSCRIBE whose reply it does not await
                time.sleep(0.1)
            assert result.result == n, (n, result.result)
            print(n, file=sys.__stdout__, flush=True)  # the worker redirects sys.stdout
    finally:
        traceback.print_exc(file=sys.__stderr__)
        os._exit(1)


app.finalize()
threading.Thread(target=produce, daemon=True).start()
app.worker_main(["--quiet", "worker", "--pool=solo"])  # in this process, which has the counter
