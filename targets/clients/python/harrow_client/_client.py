"""Answers harrow's requests. Standard input is a socket that carries both the requests and the answers."""

import io
import os
import stat
import sys
import threading
from collections.abc import Awaitable, Callable, Mapping
from queue import SimpleQueue
from typing import Any, Literal, NamedTuple

from ._json import decode, encode


class Request(NamedTuple):
    f: str  # the name of the operation
    key: str
    value: Any  # the argument: [expected, new] for cas, the steps for txn
    node: int  # the node to ask
    address: str  # of that node
    timeout: float  # the seconds that are left; give your driver a little less
    client: int  # from 1, or 0 for a call of harrow itself, such as "ready"


class Outcome(NamedTuple):
    """What ok(), fail(), retry() and unknown() return. Their `node` is the id or address of the node that answered."""

    type: Literal["ok", "fail", "retry", "info"]
    value: Any = None
    error: str | None = None
    node: int | str | None = None


Handler = Callable[[Request], Outcome | Awaitable[Outcome]]


def ok(value: object = None, *, node: int | str | None = None) -> Outcome:
    """The operation took effect."""
    return Outcome("ok", value, None, node)


def fail(reason: object, *, node: int | str | None = None) -> Outcome:
    """The operation did not take effect, and never will."""
    return Outcome("fail", None, _one_line(reason), node)


def retry(reason: object, *, node: int | str | None = None) -> Outcome:
    """The operation did not take effect, as when nothing was sent. harrow may try it again, also on another node."""
    return Outcome("retry", None, _one_line(reason), node)


def unknown(reason: object, *, node: int | str | None = None) -> Outcome:
    """The operation may have taken effect, or may still do so. If in doubt, return this."""
    return Outcome("info", None, _one_line(reason), node)


def serve(handlers: Mapping[str, Handler]) -> None:
    """Calls the function for each request, and returns when the run is over.

    The calls run concurrently in threads. Functions with `async def` share one event loop. An exception that a function
    does not handle is an unknown outcome. A failed assertion or a runtime error, such as a KeyError, fails the run.
    """
    if not stat.S_ISSOCK(os.fstat(0).st_mode):
        sys.exit("harrow must start this program, from a target file whose `client` returns shared = true")
    channel = os.dup(0)
    with open(os.devnull) as nothing:
        os.dup2(nothing.fileno(), 0)  # or a child process could read the requests
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True)  # or the log would lack the last lines before a crash
    _Server(handlers, channel).run()


def _one_line(reason: object) -> str:
    return " ".join(str(reason).split()).encode(errors="replace").decode()


class _Server:
    def __init__(self, handlers: Mapping[str, Handler], channel: int) -> None:
        self.handlers = handlers
        self.channel = channel
        self.lock = threading.Lock()  # for writing, and for starting the event loop
        self.requests: SimpleQueue[dict[str, Any]] = SimpleQueue()
        self.idle_threads = threading.Semaphore(0)
        self.loop: Any = None

    def run(self) -> None:
        self.send(encode({"type": "ready"}))
        for line in open(self.channel, "rb", closefd=False):
            self.requests.put(decode(line))
            if not self.idle_threads.acquire(blocking=False):
                threading.Thread(target=self.work, daemon=True).start()

    def work(self) -> None:
        while True:
            answer = self.answer(self.requests.get())
            self.idle_threads.release()
            self.send(answer)

    def send(self, line: bytes) -> None:
        with self.lock:
            while line:
                line = line[os.write(self.channel, line) :]

    def answer(self, fields: dict[str, Any]) -> bytes:
        head = {"id": fields["id"]}
        handler = self.handlers.get(fields["f"])
        if handler is None:
            return encode({**head, "type": "fail", "error": f"no function for '{fields['f']}'", "unsupported": True})
        fields["timeout"] = float(fields["timeout"])
        try:
            outcome = handler(Request._make(map(fields.get, Request._fields)))
            if isinstance(outcome, Awaitable):
                outcome = self.wait_for(outcome)
            if not isinstance(outcome, Outcome):
                raise TypeError(f"the function for '{fields['f']}' must return ok(), fail(), retry() or unknown()")
            return encode(head | {name: item for name, item in outcome._asdict().items() if item is not None})
        except SystemExit as error:  # it would end only this thread
            if not isinstance(error.code, int | None):
                print(error.code, file=sys.stderr)
            os._exit(error.code if isinstance(error.code, int) else int(error.code is not None))
        except BaseException as error:
            import traceback  # only here, because most runs never need it

            stack = "".join(traceback.format_exception(error)).encode(errors="replace").decode()
            sys.stderr.write(stack)
            text = _one_line(f"{type(error).__name__}: {error}")
            return encode({**head, "type": "info", "error": text, "exception": True, "stack": stack})

    def wait_for(self, outcome: Awaitable[Outcome]) -> Outcome:
        import asyncio  # only here, because importing it takes longer than starting Python

        async def wait() -> Outcome | SystemExit:
            try:
                return await outcome
            except SystemExit as error:  # it would stop the event loop
                return error

        with self.lock:
            if self.loop is None:
                self.loop = asyncio.new_event_loop()
                threading.Thread(target=self.loop.run_forever, daemon=True).start()
        result = asyncio.run_coroutine_threadsafe(wait(), self.loop).result()
        if isinstance(result, SystemExit):
            raise result
        return result
