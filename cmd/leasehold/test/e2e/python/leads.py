"""lead, which runs work while it holds a Lease. A lost Lease exits the process, so those checks fork."""

import multiprocessing
import os
import signal
import threading
import time
from typing import Callable, Optional

from kubernetes import client, watch
from kubernetes.leaderelection import electionconfig, leaderelection

from checks import check, equal, true
from cluster import lease, leases
from lease_lock import LeaseLock, lead

NAMESPACE = "python-leads"
PATIENCE = 60
MARK = "leasehold/stops-in-time"
MOMENT = "2024-02-29T12:30:15.123456Z"
TIMES = {"lease_duration_seconds": 15, "acquire_time": MOMENT, "renew_time": MOMENT}

api = leases()


def lock(name: str) -> LeaseLock:
    return LeaseLock(leases(retries=False), name, NAMESPACE, "me", patience=PATIENCE)


def read(name: str) -> client.V1Lease:
    return api.read_namespaced_lease(name, NAMESPACE)


def give(name: str, holder: Optional[str]) -> None:
    leases().patch_namespaced_lease(name, NAMESPACE, {"spec": {"holderIdentity": holder}})


def acquires_at_once(name: str, annotations: Optional[dict] = None, **spec: object) -> bool:
    api.create_namespaced_lease(NAMESPACE, lease(name, annotations=annotations, **spec))
    return leaderelection.LeaderElection(electionconfig.Config(lock(name), 30, 15, 2, print, None)).try_acquire_or_renew()


def exit_codes(*leaders: Callable[[], None]) -> list:
    """Runs each function in a process of its own. The code is None for one that does not exit."""
    processes = [multiprocessing.get_context("fork").Process(target=leader) for leader in leaders]
    for process in processes:
        process.start()
    for process in processes:
        process.join(PATIENCE)
    codes = [process.exitcode for process in processes]
    for process in processes:
        process.kill()
    return codes


@check
def released_lease_is_acquired_at_once() -> None:
    true(acquires_at_once("empty", holder_identity="", **TIMES), "an empty holder")
    true(acquires_at_once("null", **TIMES), "no holder")


@check
def held_lease_is_not_acquired_at_once() -> None:
    true(not acquires_at_once("timeless", holder_identity="other"), "a holder without times")
    true(not acquires_at_once("marked", {MARK: "other"}, holder_identity="", **TIMES), "leasehold lock, cleared by somebody else")


@check
def release_removes_the_mark_of_a_crashed_lock() -> None:
    api.create_namespaced_lease(NAMESPACE, lease("crashed", annotations={MARK: "other", "kept": "yes"}, holder_identity="me", **TIMES))
    lead(lock("crashed"), lambda stop, token: None)
    equal({"kept": "yes"}, read("crashed").metadata.annotations)


@check
def renews_while_the_work_stops_and_then_releases() -> None:
    def work(stop: threading.Event, token: int) -> None:
        os.kill(os.getpid(), signal.SIGTERM)
        true(stop.wait(PATIENCE), "stop is set")
        versions = []
        for event in watch.Watch().stream(
                api.list_namespaced_lease, NAMESPACE, resource_version=str(token - 1), timeout_seconds=PATIENCE):
            versions.append((event["type"], event["object"].spec.holder_identity))
            if event["type"] == "ADDED":
                equal(str(token), event["object"].metadata.resource_version, "the token")
            if len(versions) == 3:
                break
        equal([("ADDED", "me"), ("MODIFIED", "me"), ("MODIFIED", "me")], versions)

    lead(lock("stopping"), work, retry_period=1)
    equal((None, 0), (read("stopping").spec.holder_identity, read("stopping").spec.lease_transitions))


@check
def failed_work_releases_and_raises() -> None:
    try:
        lead(lock("failed"), lambda stop, token: 1 / 0)
        raise AssertionError("no exception")
    except ZeroDivisionError:
        equal(None, read("failed").spec.holder_identity)


@check
def release_does_not_clear_a_holder_that_came_after_its_read() -> None:
    taken = lock("taken")
    update = taken.update

    def overtaken(name: str, namespace: str, record: object) -> bool:
        if record.holder_identity is None:
            give(name, "other")
        return update(name, namespace, record)

    taken.update = overtaken
    lead(taken, lambda stop, token: None)
    equal("other", read("taken").spec.holder_identity)


@check
def release_is_repeated_after_a_late_renewal() -> None:
    late = lock("late")
    update = late.update

    def overtaken(name: str, namespace: str, record: object) -> bool:
        if record.holder_identity is None:
            late.update = update
            api.patch_namespaced_lease(name, namespace, {"spec": {"renewTime": MOMENT}})
        return update(name, namespace, record)

    late.update = overtaken
    lead(late, lambda stop, token: None)
    equal(None, read("late").spec.holder_identity)


def stopped_standby(name: str) -> None:
    """Gets SIGTERM during its first attempt. A pause that it does not cut short outlasts the test."""
    standby = lock(name)
    get = standby.get

    def signalled(name: str, namespace: str) -> tuple:
        os.kill(os.getpid(), signal.SIGTERM)
        return get(name, namespace)

    standby.get = signalled
    lead(standby, lambda stop, token: os._exit(2), lease_duration=3000, renew_deadline=2000, retry_period=1000)


@check
def stopped_standby_returns_and_leaves_the_holder() -> None:
    held = api.create_namespaced_lease(NAMESPACE, lease("held", holder_identity="other", **TIMES))
    equal([0], exit_codes(lambda: stopped_standby("held")))
    equal(held, read("held"))


@check
def standby_that_is_stopped_while_it_acquires_releases() -> None:
    equal([0], exit_codes(lambda: stopped_standby("acquiring")))
    equal(None, read("acquiring").spec.holder_identity)


@check
def lost_lease_exits_the_process_and_is_not_acquired_again() -> None:
    def loser(name: str, lose: Callable[[str], object]) -> Callable[[], None]:
        def work(stop: threading.Event, token: int) -> None:
            lose(name)
            stop.wait()

        return lambda: lead(lock(name), work, lease_duration=3000, renew_deadline=2000, retry_period=1)

    equal([1, 1, 1], exit_codes(
        loser("lost-taken", lambda name: give(name, "other")),
        loser("lost-cleared", lambda name: give(name, None)),
        loser("lost-deleted", lambda name: leases().delete_namespaced_lease(name, NAMESPACE))))
    left = {item.metadata.name: item.spec.holder_identity for item in api.list_namespaced_lease(NAMESPACE).items}
    equal(["other", None, "gone"], [left.get(name, "gone") for name in ("lost-taken", "lost-cleared", "lost-deleted")])


@check
def renewal_that_hangs_exits_the_process() -> None:
    hanging = lock("hanging")
    hanging.update = lambda *_: time.sleep(2 * PATIENCE)
    equal([1], exit_codes(lambda: lead(hanging, lambda stop, token: stop.wait(), renew_deadline=1.5, retry_period=1)))
    equal("me", read("hanging").spec.holder_identity)
