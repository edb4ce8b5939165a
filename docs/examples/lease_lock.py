"""Leader election on a Lease for the Kubernetes Python client, which includes only a ConfigMap lock.

lead runs a function while this process is the leader. LeaseLock also works with the client's own LeaderElection.run, which never releases it.
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import datetime
import json
import logging
import math
import os
import queue
import signal
import threading
import time
from typing import Callable, Iterator, NoReturn

import urllib3
from kubernetes import client
from kubernetes.client.rest import ApiException
from kubernetes.leaderelection import electionconfig
from kubernetes.leaderelection.leaderelectionrecord import LeaderElectionRecord

logger = logging.getLogger(__name__)

# lead and leasehold lock name themselves in this annotation until their work has stopped, even if somebody clears the holder.
# It promises that the work stops before the Lease expires. Leasehold then refuses to delete, free or shorten the Lease.
_MARK = "leasehold/stops-in-time"
_EPOCH = "1970-01-01 00:00:00+00:00"


def lead(lock: LeaseLock, work: Callable[[threading.Event, int], object],
         lease_duration: int = 30, renew_deadline: float = 15, retry_period: float = 2) -> None:
    """Waits for the Lease, calls work(stop, token) in another thread, and releases the Lease when work has returned or raised.

    Call it from the main thread. SIGTERM and SIGINT set the event stop, and make a standby return without calling work.
    token is the fencing token: the resourceVersion of the write that acquired the Lease. An exception from work is raised again.

    The process exits at once with status 1 if the Lease is deleted or taken, or was not renewed for renew_deadline seconds.
    """
    electionconfig.Config(lock, lease_duration, renew_deadline, retry_period, work, None)  # rejects unsafe timings
    if renew_deadline > lease_duration - 1:
        raise ValueError("renew_deadline must be at least 1 s shorter than lease_duration, so that the process can exit in time")
    standby = _Standby(lock, lease_duration)
    stop = threading.Event()
    wake: queue.SimpleQueue[object] = queue.SimpleQueue()  # unlike an Event, it is safe to share with a signal handler

    def pause() -> None:
        with contextlib.suppress(queue.Empty):
            wake.get(timeout=retry_period)

    # Only this thread sends requests, so no renewal follows the release. One that timed out names an old version, and fails if it is late.
    with _stopping_on_signals(stop, wake), concurrent.futures.ThreadPoolExecutor(1) as pool:
        while not stop.is_set():
            sent = time.monotonic()
            if standby.try_acquire():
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
                if _renew(lock, lease_duration):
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
        return True, LeaderElectionRecord(
            _claimant(self.current), spec.lease_duration_seconds or 1, local(spec.acquire_time) or _EPOCH, local(spec.renew_time) or _EPOCH)

    def create(self, name, namespace, election_record):
        lease = client.V1Lease(metadata=_with_mark(client.V1ObjectMeta(name=name), election_record), spec=self.spec(election_record, 0))
        return self.write(self.api.create_namespaced_lease, namespace, lease)

    def update(self, name, namespace, updated_record):
        """Updates the Lease, unless it has changed since get read it."""
        held = self.current.spec
        transitions = (held.lease_transitions or 0) + (updated_record.holder_identity not in (None, held.holder_identity))
        lease = client.V1Lease(metadata=_with_mark(self.current.metadata, updated_record), spec=self.spec(updated_record, transitions))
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
            reason = json.loads(failure.body).get("message") or failure.reason
            logger.warning("a request for the Lease %s/%s failed: %s", self.namespace, self.name, reason)
        raise failure

    def spec(self, record, transitions):
        return client.V1LeaseSpec(
            holder_identity=record.holder_identity,
            lease_duration_seconds=int(record.lease_duration),
            acquire_time=micro(record.acquire_time),
            renew_time=micro(record.renew_time),
            lease_transitions=transitions)


class _MarkedRecord(LeaderElectionRecord):
    """A record that is written with the mark. Only lead uses it, because LeaderElection.run does not stop its work."""


class _Standby:
    """Follows the Lease on the monotonic clock, and acquires it when every holder that it has seen must have stopped."""

    def __init__(self, lock: LeaseLock, lease_duration: int) -> None:
        self.lock = lock
        self.lease_duration = lease_duration
        self.last: client.V1Lease | None = None
        self.expires_at = -math.inf  # when the holder of last has stopped
        self.deleted_until = -math.inf  # when the holders of deleted Leases have stopped

    def try_acquire(self) -> bool:
        lock = self.lock
        found, failure = lock.get(lock.name, lock.namespace)
        if not found and _code(failure) != 404:
            return False
        lease, now = lock.current if found else None, time.monotonic()
        self.observe(lease, now)
        if now < max(self.expires_at, self.deleted_until):
            return False
        held = lease and lease.spec.holder_identity == lock.identity  # after a restart, or if a response was lost
        record = _MarkedRecord(lock.identity, str(self.lease_duration), _acquired(lease) if held else _now(), _now())
        return (lock.update if found else lock.create)(lock.name, lock.namespace, record)

    def observe(self, lease: client.V1Lease | None, now: float) -> None:
        last, self.last = self.last, lease
        if last and (not lease or lease.metadata.uid != last.metadata.uid):
            grace = self.grace(last)  # count from now, because a renewal or a new holder may have come unseen
            self.deleted_until = max(self.deleted_until, now + (grace if 0 < grace < math.inf else self.lease_duration))
            if self.expires_at < math.inf:  # later than that if the Lease was shortened first
                self.deleted_until = max(self.deleted_until, self.expires_at)
            logger.info("waiting, the Lease was deleted and its holder may still work")
        if not lease:
            self.expires_at = now
        elif not last or lease.metadata.resource_version != last.metadata.resource_version:
            former, self.expires_at = self.expires_at, now + self.grace(lease)
            if last and _is_edit(last, lease) and former < math.inf:
                self.expires_at = max(self.expires_at, former)
            if self.expires_at > now and (not last or _claimant(last) != _claimant(lease)):
                logger.info("waiting, the holder is %r", _claimant(lease))

    def grace(self, lease: client.V1Lease) -> float:
        """Returns how many seconds another process may work after this version was written, by the rules of leasehold lock."""
        holder, duration = lease.spec.holder_identity, lease.spec.lease_duration_seconds
        if _claimant(lease) in (None, self.lock.identity):
            return 0
        if not holder:  # cleared by somebody else, who may have shortened it too
            return max(duration or 0, self.lease_duration)
        if not duration:
            return math.inf
        return duration if holder == _mark(lease) else 1.5 * duration  # client-go can outlive its Lease


def _is_edit(last: client.V1Lease, lease: client.V1Lease) -> bool:
    """Returns whether lease is no renewal, release or takeover of last. The holder of last may then work on without noticing it."""
    before, after = last.spec, lease.spec
    if not after.renew_time or (before.renew_time and after.renew_time <= before.renew_time):
        return True
    if not after.holder_identity:
        return bool(_mark(lease))  # client-go's late release leaves the mark
    return after.holder_identity != before.holder_identity and (after.lease_transitions or 0) <= (before.lease_transitions or 0)


def _renew(lock: LeaseLock, lease_duration: int) -> bool:
    """Renews the Lease, or exits if it is lost. Acquiring it again would leave the work with an outdated token."""
    found, record = lock.get(lock.name, lock.namespace)
    if not found:
        if _code(record) == 404:
            _exit("it was deleted")
        return False
    holder = lock.current.spec.holder_identity
    if holder != lock.identity:
        _exit(f"its holder is now {holder!r}")
    return lock.update(lock.name, lock.namespace, _MarkedRecord(holder, str(lease_duration), _acquired(lock.current), _now()))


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
        if lock.update(lock.name, lock.namespace, LeaderElectionRecord(None, 1, _acquired(lock.current), _released(lock.current))):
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


def _mark(lease: client.V1Lease) -> str | None:
    return (lease.metadata.annotations or {}).get(_MARK)


def _claimant(lease: client.V1Lease) -> str | None:
    """Returns who may be working: the holder, or else the holder that has not confirmed its release."""
    return lease.spec.holder_identity or _mark(lease) or None


def _with_mark(metadata: client.V1ObjectMeta, record: LeaderElectionRecord) -> client.V1ObjectMeta:
    """Sets or removes the mark. One that a crash left would delay every later handover."""
    metadata.annotations = {key: value for key, value in (metadata.annotations or {}).items() if key != _MARK}
    if isinstance(record, _MarkedRecord):
        metadata.annotations[_MARK] = record.holder_identity
    return metadata


def _acquired(lease: client.V1Lease) -> str:
    """Returns acquireTime, which identifies this period of leadership and must not change. A record's local time is ambiguous when summer time ends."""
    return lease.spec.acquire_time.isoformat() if lease.spec.acquire_time else _now()


def _released(lease: client.V1Lease) -> str:
    """Returns the renewTime of a release. Only a later one proves it, even if the clock was set back."""
    now = datetime.datetime.now(datetime.timezone.utc)
    return max(now, (lease.spec.renew_time or now) + datetime.timedelta(microseconds=1)).isoformat()


def _now() -> str:
    return datetime.datetime.now(datetime.timezone.utc).isoformat()


def local(time):
    """Formats a time as the election does: local time, without a zone."""
    return time and str(time.astimezone().replace(tzinfo=None))


def micro(text):
    """Formats a time of the election for a Lease, which requires a zone and six fractional digits."""
    return datetime.datetime.fromisoformat(text).astimezone(datetime.timezone.utc).isoformat(timespec="microseconds")
