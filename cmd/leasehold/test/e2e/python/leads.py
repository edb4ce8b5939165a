"""lead, which runs work while it holds a Lease. A lost Lease exits the process, so those checks fork."""

import datetime
import multiprocessing
import os
import signal
import threading
import time
from typing import Callable, Optional
from unittest import mock

from kubernetes import client, watch
from kubernetes.leaderelection import electionconfig, leaderelection

from checks import check, equal, refused, true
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


def force_delete(name: str) -> None:
    leases().delete_namespaced_lease(name, NAMESPACE, grace_period_seconds=0)


def from_now(seconds: int) -> str:
    return (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)).isoformat(timespec="microseconds")


def hold(name: str, duration: Optional[int] = 3600, marked: bool = True) -> None:
    """Creates the Lease of another holder, which is alive."""
    api.create_namespaced_lease(NAMESPACE, lease(
        name, annotations={MARK: "other"} if marked else None,
        holder_identity="other", lease_duration_seconds=duration, acquire_time=MOMENT, renew_time=from_now(0)))


def starts_at(name: str, polls: dict, wall_speed: int = 1) -> Optional[int]:
    """Runs a standby on simulated clocks, without pauses, and returns the second at which its work starts.

    polls maps the second of each read to None, or to a function that changes the Lease just before it.
    """
    standby, left, started = lock(name), list(polls), []
    get, second, wall = standby.get, 0, time.time()

    def poll(name: str, namespace: str) -> tuple:
        nonlocal second
        if not standby.current or standby.current.spec.holder_identity != "me":
            second = left.pop(0)
            if polls[second]:
                polls[second](name)
        return get(name, namespace)

    standby.get = poll
    with mock.patch("time.monotonic", lambda: second), mock.patch("time.time", lambda: wall + second * wall_speed), mock.patch("lease_lock.queue"):
        try:
            lead(standby, lambda stop, token: started.append(second))
        except IndexError:  # no poll is left
            return None
    return started[0]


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
def standby_waits_for_the_duration_of_the_lease_since_its_last_change() -> None:
    def renew(name: str) -> None:
        api.patch_namespaced_lease(name, NAMESPACE, {"spec": {"renewTime": from_now(1)}})

    hold("long")
    equal(4600, starts_at("long", {0: None, 1000: renew, 4599: None, 4600: None}))
    hold("short", 5)
    equal(5, starts_at("short", {0: None, 4: None, 5: None}))


@check
def standby_ignores_the_system_clock() -> None:
    hold("jump", 30)
    equal(30, starts_at("jump", {0: None, 28: None, 29: None, 30: None}, wall_speed=1000))


@check
def standby_waits_longer_for_other_clients() -> None:
    hold("unmarked", marked=False)
    equal(5400, starts_at("unmarked", {0: None, 5398: None, 5399: None, 5400: None}))
    hold("endless", None, marked=False)
    equal(9001, starts_at("endless", {0: None, 8999: None, 9000: None, 9001: lambda name: give(name, None)}))


@check
def standby_waits_for_a_holder_that_somebody_cleared() -> None:
    hold("cleared", marked=False)
    equal(5400, starts_at("cleared", {0: None, 10: lambda name: give(name, None), 5399: None, 5400: None}))


@check
def edit_does_not_shorten_the_wait() -> None:
    def edit(annotations: Optional[dict] = None, **spec: object) -> Callable[[str], object]:
        return lambda name: api.patch_namespaced_lease(name, NAMESPACE, {"metadata": {"annotations": annotations}, "spec": spec})

    for name, changes in {
        "emptied": {10: edit(holderIdentity=None, leaseDurationSeconds=None, renewTime=None)},
        "backdated": {10: edit(leaseDurationSeconds=1, renewTime=MOMENT)},
        "released-late": {10: edit({MARK: "other"}, holderIdentity="", leaseDurationSeconds=1, renewTime=from_now(60))},
        "handed-over": {10: edit(holderIdentity="third", leaseDurationSeconds=1, renewTime=from_now(60))},
        "shortened-and-deleted": {10: edit(leaseDurationSeconds=1), 11: force_delete},
    }.items():
        hold(name, marked=False)
        equal(5400, starts_at(name, {0: None, **changes, 5399: None, 5400: None}), name)


@check
def deadline_must_leave_time_to_exit() -> None:
    try:
        lead(lock("hasty"), lambda stop, token: None, lease_duration=30, renew_deadline=29.9)
        raise AssertionError("no exception")
    except ValueError:
        refused(404, read, "hasty")


@check
def renewal_restores_an_edited_duration() -> None:
    def work(stop: threading.Event, token: int) -> None:
        edited = api.patch_namespaced_lease("lengthened", NAMESPACE, {"spec": {"leaseDurationSeconds": 86400}})
        changes = watch.Watch().stream(api.list_namespaced_lease, NAMESPACE, resource_version=edited.metadata.resource_version, timeout_seconds=PATIENCE)
        equal(3000, next(changes)["object"].spec.lease_duration_seconds)

    lead(lock("lengthened"), work, lease_duration=3000, renew_deadline=2000, retry_period=1)


@check
def standby_takes_over_after_an_eviction() -> None:
    hold("evicted")
    equal(5410, starts_at("evicted", {0: None, 10: lambda name: give(name, "evicted"), 5409: None, 5410: None}))


@check
def standby_waits_for_the_holder_of_a_deleted_lease() -> None:
    def recreate(name: str) -> None:
        force_delete(name)
        api.create_namespaced_lease(NAMESPACE, lease(name))

    for name, delete in (("deleted", force_delete), ("recreated", recreate)):
        hold(name)
        equal(3610, starts_at(name, {0: None, 10: delete, 3609: None, 3610: None}), name)


@check
def standby_does_not_wait_after_a_release() -> None:
    def release(name: str) -> None:
        held = read(name)
        held.metadata.annotations = None
        held.spec = client.V1LeaseSpec(holder_identity="", lease_duration_seconds=3600, acquire_time=MOMENT, renew_time=from_now(1))
        api.replace_namespaced_lease(name, NAMESPACE, held)

    hold("released")
    equal(1, starts_at("released", {0: None, 1: release}))


@check
def held_lease_is_neither_deleted_nor_cleared() -> None:
    def protected(name: str) -> None:
        def work(stop: threading.Event, token: int) -> None:
            refused(409, api.delete_namespaced_lease, name, NAMESPACE)
            for _ in watch.Watch().stream(api.list_namespaced_lease, NAMESPACE, resource_version=str(token), timeout_seconds=PATIENCE):
                break  # the first renewal
            refused(422, give, name, None)

        lead(lock(name), work, lease_duration=3000, renew_deadline=2000, retry_period=1)
        equal((None, None), (read(name).spec.holder_identity, read(name).metadata.annotations))

    protected("protected")
    protected("protected")  # acquired by an update this time


@check
def term_that_began_in_the_repeated_hour_is_released() -> None:
    def leader() -> None:
        os.environ["TZ"] = "CET-1CEST,M3.5.0,M10.5.0/3"
        time.tzset()
        lead(lock("repeated"), lambda stop, token: None)

    api.create_namespaced_lease(NAMESPACE, lease(
        "repeated", annotations={MARK: "me"},
        holder_identity="me", lease_duration_seconds=3600, acquire_time="2024-10-27T01:30:00.000000Z", renew_time=from_now(0)))
    equal([0], exit_codes(leader))
    equal((None, "2024-10-27T01:30:00+00:00"), (read("repeated").spec.holder_identity, read("repeated").spec.acquire_time.isoformat()))


@check
def election_of_the_client_sets_no_mark() -> None:
    election = leaderelection.LeaderElection(electionconfig.Config(lock("plain"), 30, 15, 2, print, None))
    for write in ("created", "renewed"):
        true(election.try_acquire_or_renew(), write)
        equal(None, read("plain").metadata.annotations, write)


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
            give(name, "evicted")
        return update(name, namespace, record)

    taken.update = overtaken
    lead(taken, lambda stop, token: None)
    equal("evicted", read("taken").spec.holder_identity)


@check
def release_is_repeated_after_a_late_renewal() -> None:
    late = lock("late")
    update = late.update

    def overtaken(name: str, namespace: str, record: object) -> bool:
        if record.holder_identity is None:
            late.update = update
            api.patch_namespaced_lease(name, namespace, {"spec": {"renewTime": from_now(20)}})  # the clock was set back since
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
        losing = lock(name)
        get = losing.get

        def lost(name: str, namespace: str) -> tuple:
            if losing.may_hold:
                losing.get = get
                lose(name)
            return get(name, namespace)

        losing.get = lost
        return lambda: lead(losing, lambda stop, token: stop.wait(), lease_duration=3000, renew_deadline=2000, retry_period=1)

    def clear(name: str) -> None:
        """Leaves what a server without the protection would."""
        force_delete(name)
        leases().create_namespaced_lease(NAMESPACE, lease(name, annotations={MARK: "me"}, **TIMES))

    equal([1, 1, 1], exit_codes(
        loser("lost-taken", lambda name: give(name, "evicted")),
        loser("lost-cleared", clear),
        loser("lost-deleted", force_delete)))
    left = {item.metadata.name: item.spec.holder_identity for item in api.list_namespaced_lease(NAMESPACE).items}
    equal(["evicted", None, "gone"], [left.get(name, "gone") for name in ("lost-taken", "lost-cleared", "lost-deleted")])


@check
def renewal_that_hangs_exits_the_process() -> None:
    hanging = lock("hanging")
    hanging.update = lambda *_: time.sleep(2 * PATIENCE)
    equal([1], exit_codes(lambda: lead(hanging, lambda stop, token: stop.wait(), renew_deadline=1.5, retry_period=1)))
    equal("me", read("hanging").spec.holder_identity)
