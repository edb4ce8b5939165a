"""Leader election on a Lease for the Kubernetes Python client, which includes only a ConfigMap lock.

lead runs a function while this process is the leader. LeaseLock also works with the client's own LeaderElection.run, which never releases it.
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import datetime
import json
import logging
import os
import queue
import signal
import threading
import time
from typing import Callable, Iterator, NoReturn

import urllib3
from kubernetes import client
from kubernetes.client.rest import ApiException
from kubernetes.leaderelection import electionconfig, leaderelection
from kubernetes.leaderelection.leaderelectionrecord import LeaderElectionRecord

logger = logging.getLogger(__name__)

# A holder such as leasehold lock names itself in this annotation until its work has stopped, even if somebody clears the holder.
_MARK = "leasehold/stops-in-time"
_EPOCH = "1970-01-01 00:00:00+00:00"


def lead(lock: LeaseLock, work: Callable[[threading.Event, int], object],
         lease_duration: int = 30, renew_deadline: float = 15, retry_period: float = 2) -> None:
    """Waits for the Lease, calls work(stop, token) in another thread, and releases the Lease when work has returned or raised.

    Call it from the main thread. SIGTERM and SIGINT set the event stop, and make a standby return without calling work.
    token is the fencing token: the resourceVersion of the write that acquired the Lease. An exception from work is raised again.

    The process exits at once with status 1 if the Lease is deleted or taken, or was not renewed for renew_deadline seconds.
    """
    election = leaderelection.LeaderElection(electionconfig.Config(lock, lease_duration, renew_deadline, retry_period, work, None))
    stop = threading.Event()
    wake: queue.SimpleQueue[object] = queue.SimpleQueue()  # unlike an Event, it is safe to share with a signal handler

    def pause() -> None:
        with contextlib.suppress(queue.Empty):
            wake.get(timeout=retry_period)

    # Only this thread sends requests, so no renewal follows the release. One that timed out names an old version, and fails if it is late.
    with _stopping_on_signals(stop, wake), concurrent.futures.ThreadPoolExecutor(1) as pool:
        while not stop.is_set():
            sent = time.monotonic()
            if election.try_acquire_or_renew():
                break
            pause()
        if stop.is_set():
            _release(lock)
            return

        try:
            watchdog = _exit_at(sent + renew_deadline)
            working = pool.submit(work, stop, int(lock.current.metadata.resource_version))
            working.add_done_callback(wake.put)
            pause()
            while not working.done():
                sent = time.monotonic()
                if _renew(lock):
                    watchdog.cancel()
                    watchdog = _exit_at(sent + renew_deadline)
                pause()
        except BaseException as error:  # the work must not outlive the renewals
            _exit(repr(error))
        watchdog.cancel()
        _release(lock)
        working.result()


class LeaseLock:
    """Implements the lock that the election needs: name, namespace, identity, get, create and update.

    api is a CoordinationV1Api. Set retries=False in its Configuration, because retries would multiply the timeout.
    patience is the timeout in seconds for connecting and for reading a response. The election sets none itself.

    Connection errors become an ApiException, because any other exception stops the election without calling onstopped_leading.
    """

    def __init__(self, api, name, namespace, identity, patience):
        self.api = api
        self.patience = patience
        self.name = name
        self.namespace = namespace
        self.identity = identity
        self.current = None  # the Lease as it was when it was last read or written
        self.may_hold = False  # the last read named this identity, or a write was sent since

    def get(self, name, namespace):
        """Returns True and the record, or False and the exception, whose body the election inspects."""
        try:
            self.current = self.ask(self.api.read_namespaced_lease, name, namespace)
        except ApiException as refusal:
            return False, refusal
        spec = self.current.spec
        self.may_hold = spec.holder_identity == self.identity
        # The election acquires the Lease at once if any field of the record is None, and takes "" for the name of a holder.
        holder = spec.holder_identity or (self.current.metadata.annotations or {}).get(_MARK) or None
        return True, LeaderElectionRecord(
            holder, spec.lease_duration_seconds or 1, local(spec.acquire_time) or _EPOCH, local(spec.renew_time) or _EPOCH)

    def create(self, name, namespace, election_record):
        lease = client.V1Lease(metadata=client.V1ObjectMeta(name=name), spec=self.spec(election_record, 0))
        return self.write(self.api.create_namespaced_lease, namespace, lease)

    def update(self, name, namespace, updated_record):
        """Updates the Lease, unless it has changed since get read it."""
        held = self.current.spec
        transitions = (held.lease_transitions or 0) + (updated_record.holder_identity not in (None, held.holder_identity))
        (self.current.metadata.annotations or {}).pop(_MARK, None)  # left by a crash, it would delay every later handover
        lease = client.V1Lease(metadata=self.current.metadata, spec=self.spec(updated_record, transitions))
        return self.write(self.api.replace_namespaced_lease, name, namespace, lease)

    def write(self, call, *args):
        self.may_hold = True
        try:
            self.current = self.ask(call, *args)
        except ApiException:
            return False
        return True

    def ask(self, call, *args):
        try:
            return call(*args, _request_timeout=(self.patience, self.patience))
        except urllib3.exceptions.HTTPError as error:
            failure = ApiException(status=0, reason=str(error))
        except ApiException as error:
            failure = error
        if not _code(failure):  # the election fails on a body that is not a Status, such as a gateway's error page
            failure.body = json.dumps({"code": 0})
        if _code(failure) not in (404, 409):
            logger.warning("a request for the Lease %s/%s failed: %s", self.namespace, self.name, failure.reason)
        raise failure

    def spec(self, record, transitions):
        return client.V1LeaseSpec(
            holder_identity=record.holder_identity,
            lease_duration_seconds=int(record.lease_duration),
            acquire_time=micro(record.acquire_time),
            renew_time=micro(record.renew_time),
            lease_transitions=transitions)


def _renew(lock: LeaseLock) -> bool:
    """Renews the Lease, or exits if it is lost. The election would acquire it again, although the token is outdated."""
    found, record = lock.get(lock.name, lock.namespace)
    if not found:
        if _code(record) == 404:
            _exit("it was deleted")
        return False
    if record.holder_identity != lock.identity:
        _exit(f"its holder is now {record.holder_identity or 'empty'}")
    record.renew_time = _now()
    return lock.update(lock.name, lock.namespace, record)


def _release(lock: LeaseLock) -> None:
    """Clears the holder if it is this lock. It reads before each write, so it may retry after any error."""
    for _ in range(3):
        if not lock.may_hold:
            return
        found, record = lock.get(lock.name, lock.namespace)
        if not found:
            if _code(record) == 404:
                return
            continue
        if record.holder_identity != lock.identity:
            return
        if lock.update(lock.name, lock.namespace, LeaderElectionRecord(None, 1, record.acquire_time, _now())):
            return
    logger.warning("could not release the Lease %s/%s, so standbys may have to wait until it expires", lock.namespace, lock.name)


@contextlib.contextmanager
def _stopping_on_signals(stop: threading.Event, wake: queue.SimpleQueue[object]) -> Iterator[None]:
    first = threading.Lock()

    def handle(number: int, _frame: object) -> None:
        if first.acquire(blocking=False):  # a second signal that interrupts set would deadlock in it
            stop.set()
            wake.put(number)

    previous = {number: signal.signal(number, handle) for number in (signal.SIGTERM, signal.SIGINT)}
    try:
        yield
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)


def _exit_at(deadline: float) -> threading.Timer:
    """Exits at a time of the monotonic clock, even during a request, unless the timer is cancelled."""
    reason = "no renewal succeeded in time"
    left = deadline - time.monotonic()
    if left <= 0:
        _exit(reason)
    timer = threading.Timer(left, _exit, [reason])
    timer.start()
    return timer


def _exit(reason: str) -> NoReturn:
    """Exits without cleanup, because Python cannot stop a thread. A log that blocks does not prevent it."""
    try:
        report = threading.Thread(target=logger.error, args=("lost the Lease: %s", reason))
        report.start()
        report.join(0.5)
    finally:
        os._exit(1)


def _code(failure: ApiException) -> int:
    """Returns the code of the Status in the response, or 0 if there is none."""
    try:
        return json.loads(failure.body)["code"]
    except (TypeError, ValueError, KeyError):
        return 0


def _now() -> str:
    return datetime.datetime.now(datetime.timezone.utc).isoformat()


def local(time):
    """Formats a time as the election does: local time, without a zone."""
    return time and str(time.astimezone().replace(tzinfo=None))


def micro(text):
    """Formats a time of the election for a Lease, which requires a zone and six fractional digits."""
    return datetime.datetime.fromisoformat(text).astimezone(datetime.timezone.utc).isoformat(timespec="microseconds")
