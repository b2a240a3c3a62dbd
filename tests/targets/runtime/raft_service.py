#!/usr/bin/env python3
"""One node that speaks the protocol of docs/guides/test-your-raft.md, and prints its variables and POST requests."""

import json
import os
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer
from urllib.parse import parse_qsl, urlsplit

ID, ADDRESS = int(os.environ["ID"]), os.environ["ADDRESS"]
values: dict[str, str] = {}


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, body: str = "") -> None:
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body.encode())))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body.encode())

    def query(self) -> dict[str, str]:
        return dict(parse_qsl(urlsplit(self.path).query, keep_blank_values=True))

    def do_GET(self) -> None:
        if self.path == "/status":
            alias = ID + 300  # the id that this node would have after it had joined again
            state = {"role": "leader", "term": 1, "leader": alias, "vote": alias, "match": {alias: 0}}
            self.answer(200, json.dumps(state | {"next": {alias: 1}, "durable": {"term": 1, "vote": alias}}))
        elif self.path == "/members":
            self.answer(200, json.dumps({"members": [{"id": ID, "address": ADDRESS}]}))
        else:
            self.answer(200, values.get(self.query()["name"], ""))

    def do_PUT(self) -> None:
        query, body = self.query(), self.rfile.read(int(self.headers["Content-Length"])).decode()
        if "old" in query and query["old"] != values.get(query["name"], ""):
            self.answer(412)
        else:
            values[query["name"]] = body
            self.answer(200)

    def do_POST(self) -> None:
        print("POST", self.path, flush=True)
        self.answer(200)


NAMES = ["ADDRESS", "ID", "PEERS", "ELECTION_MS", "READS", "SNAPSHOTS", "PRE_VOTE"]
print(*(f"{name}={os.environ.get(name)}" for name in NAMES), flush=True)
TCPServer((ADDRESS, 8080), Handler).serve_forever()
