"""A Lease lock for the leader election of the Kubernetes Python client, which includes only a ConfigMap lock."""

import datetime
import json

import urllib3
from kubernetes import client
from kubernetes.client.rest import ApiException
from kubernetes.leaderelection.leaderelectionrecord import LeaderElectionRecord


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

    def get(self, name, namespace):
        """Returns True and the record, or False and the exception, whose body the election inspects."""
        try:
            self.current = self.ask(self.api.read_namespaced_lease, name, namespace)
        except ApiException as refusal:
            return False, refusal
        spec = self.current.spec
        return True, LeaderElectionRecord(
            spec.holder_identity, spec.lease_duration_seconds, local(spec.acquire_time), local(spec.renew_time))

    def create(self, name, namespace, election_record):
        lease = client.V1Lease(metadata=client.V1ObjectMeta(name=name), spec=self.spec(election_record, 0))
        return self.write(self.api.create_namespaced_lease, namespace, lease)

    def update(self, name, namespace, updated_record):
        """Updates the Lease, unless it has changed since get read it."""
        held = self.current.spec
        transitions = (held.lease_transitions or 0) + (held.holder_identity != updated_record.holder_identity)
        lease = client.V1Lease(metadata=self.current.metadata, spec=self.spec(updated_record, transitions))
        return self.write(self.api.replace_namespaced_lease, name, namespace, lease)

    def write(self, call, *args):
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
            failure.body = json.dumps({"code": 0})
            raise failure

    def spec(self, record, transitions):
        return client.V1LeaseSpec(
            holder_identity=record.holder_identity,
            lease_duration_seconds=int(record.lease_duration),
            acquire_time=micro(record.acquire_time),
            renew_time=micro(record.renew_time),
            lease_transitions=transitions)


def local(time):
    """Formats a time as the election does: local time, without a zone."""
    return time and str(time.astimezone().replace(tzinfo=None))


def micro(text):
    """Formats a time of the election for a Lease, which requires a zone and six fractional digits."""
    return datetime.datetime.fromisoformat(text).astimezone(datetime.timezone.utc).isoformat(timespec="microseconds")
