"""Runs harrow's operations with PyMongo. Each key is a document, whose field `value` is null or absent if it has none.

All clients share one MongoClient, which finds the primary and retries writes, as it does in an application.
"""

import argparse
import threading
from collections.abc import Callable
from typing import Any

import pymongo
from harrow_client import Handler, Outcome, Request, fail, ok, retry, serve, unknown
from pymongo import MongoClient, WriteConcern, monitoring
from pymongo.client_session import ClientSession
from pymongo.errors import OperationFailure, PyMongoError
from pymongo.read_concern import ReadConcern

Document = dict[str, Any]

ALREADY_INITIALIZED = 23
ROLES = {"PRIMARY": "leader", "SECONDARY": "follower", "ROLLBACK": "follower", "RECOVERING": "follower"}


class LastCommand(threading.local, monitoring.CommandListener):  # type: ignore[misc]  # without PyMongo
    """Remembers where this thread sent its last command, since the driver chooses the node."""

    address: str | None = None

    def started(self, event: monitoring.CommandStartedEvent) -> None:
        self.address = event.connection_id[0]

    def succeeded(self, event: monitoring.CommandSucceededEvent) -> None:
        pass

    def failed(self, event: monitoring.CommandFailedEvent) -> None:
        pass


parser = argparse.ArgumentParser()
parser.add_argument("--w", required=True)
parser.add_argument("--election-ms", type=int, required=True)
parser.add_argument("--heartbeat-ms", type=int, required=True)
parser.add_argument("addresses", nargs="+")
options = parser.parse_args()

last = LastCommand()
monitor: dict[str, Any] = {"heartbeatFrequencyMS": 500, "connectTimeoutMS": options.election_ms}
client: MongoClient[Document] = MongoClient(options.addresses, replicaSet="test", event_listeners=[last], **monitor)
nodes = {address: MongoClient[Document](address, directConnection=True, **monitor) for address in options.addresses}
concern = WriteConcern(int(options.w) if options.w.isdigit() else options.w)
keys = client.test.get_collection("keys", write_concern=concern, read_concern=ReadConcern("linearizable"))


def new_value(name: str, argument: Any) -> Any:
    """Returns the aggregation expression for a document's value after an operation."""
    held = {"$ifNull": ["$value", None]}
    match name:
        case "write" | "w":
            return {"$literal": argument}
        case "delete":
            return None
        case "cas":
            return {"$cond": [{"$eq": [held, {"$literal": argument[0]}]}, {"$literal": argument[1]}, held]}
        case "append":
            return {"$concatArrays": [{"$ifNull": ["$value", []]}, {"$literal": [argument]}]}
        case "add":
            return {"$add": [{"$ifNull": ["$value", 0]}, argument]}
    raise ValueError(f"unknown operation {name}")


def get(key: str, session: ClientSession | None = None) -> Any:
    return (keys.find_one({"_id": key}, session=session) or {}).get("value")


def update(name: str, key: str, argument: Any, session: ClientSession | None = None) -> bool:
    """Changes a document. Returns false if the operation is a cas that does not match."""
    # An update that changes nothing is not replicated, so a deposed primary could acknowledge it from stale data.
    # The counter makes every update a change, even a failed cas or the deletion of an absent key.
    fields = {"value": new_value(name, argument), "updates": {"$add": [{"$ifNull": ["$updates", 0]}, 1]}}
    before = keys.find_one_and_update({"_id": key}, [{"$set": fields}], upsert=True, session=session)
    return name != "cas" or (before or {}).get("value") == argument[0]


def reason(error: PyMongoError) -> str:
    """Names an error without its changing details, so that harrow can count equal ones."""
    details = error.details if isinstance(error, OperationFailure) else None
    return str((details or {}).get("codeName", type(error).__name__))


def read(request: Request) -> Outcome:
    return ok(get(request.key))


def write(request: Request) -> Outcome:
    try:
        return ok() if update(request.f, request.key, request.value) else fail("mismatch")
    except PyMongoError as error:
        return unknown(reason(error)) if last.address else retry(reason(error))


def txn(request: Request) -> Outcome:
    with client.start_session() as session:  # aborts the transaction unless it was committed
        session.start_transaction(ReadConcern("snapshot"), concern)
        results = []
        for name, key, *rest in request.value:
            value = rest[0] if rest else None
            if name in ("read", "r"):
                value = get(key, session)
            elif not update(name, key, value, session):
                return fail("mismatch")
            results.append([name, key, value])

        try:
            session.commit_transaction()
        except PyMongoError as error:
            aborted = error.has_error_label("TransientTransactionError")
            return retry(reason(error)) if aborted else unknown(reason(error))
        return ok(results)


def setup(request: Request) -> Outcome:
    members = [{"_id": index, "host": address} for index, address in enumerate(options.addresses)]
    settings = {
        "electionTimeoutMillis": options.election_ms,
        "heartbeatIntervalMillis": options.heartbeat_ms,
        "catchUpTimeoutMillis": options.election_ms,  # by default, a new primary may refuse writes for 30 s
    }
    try:
        nodes[request.address].admin.command(
            "replSetInitiate", {"_id": "test", "members": members, "settings": settings}
        )
    except OperationFailure as error:
        if error.code != ALREADY_INITIALIZED:
            raise
    update("delete", "setup", None)  # creates the collection, which a transaction on a snapshot cannot do
    return ok(True)


def ready(request: Request) -> Outcome:
    hello = nodes[request.address].admin.command("hello")
    return ok(hello["isWritablePrimary"] or hello["secondary"])


def status(request: Request) -> Outcome:
    report = nodes[request.address].admin.command("replSetGetStatus")
    role = ROLES.get(next(member["stateStr"] for member in report["members"] if member.get("self")))
    return ok({"role": role, "term": report["term"]} if role else None)


def handler(function: Callable[[Request], Outcome]) -> Handler:
    """Adds the time limit and the node that answered. A function must catch the errors that may follow an effect."""

    def handle(request: Request) -> Outcome:
        last.address = None
        try:
            with pymongo.timeout(request.timeout * 0.9):
                outcome = function(request)
        except PyMongoError as error:
            outcome = retry(reason(error))
        return outcome._replace(node=last.address)

    return handle


functions = {"read": read, "txn": txn, "setup": setup, "ready": ready, "status": status}
functions |= dict.fromkeys(["write", "delete", "cas", "append", "add"], write)
serve({name: handler(function) for name, function in functions.items()})
