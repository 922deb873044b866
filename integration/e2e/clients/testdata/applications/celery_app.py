# A Celery worker runs immediate, delayed and grouped tasks and returns their results.
import subprocess
import sys

from celery import Celery, chord

url = "redis://127.0.0.1:%s/0" % sys.argv[1]
app = Celery("celery_app", broker=url, backend=url)


@app.task
def add(x, y):
    return x + y


@app.task
def total(numbers):
    return sum(numbers)


if __name__ == "__main__":
    program = "import sys; sys.argv = ['celery_app', %r]; import celery_app; " % sys.argv[1]
    program += "celery_app.app.worker_main(['worker', '--pool=solo', '--loglevel=WARNING'])"
    worker = subprocess.Popen([sys.executable, "-c", program], cwd=sys.path[0])
    try:
        assert add.delay(2, 3).get(timeout=30) == 5
        assert add.apply_async((4, 5), countdown=0.2).get(timeout=30) == 9
        assert chord(add.s(i, i) for i in range(5))(total.s()).get(timeout=30) == 20
        assert worker.poll() is None, "the worker died"
    finally:
        worker.kill()  # a worker that has just finished a task can miss SIGTERM
        worker.wait()
