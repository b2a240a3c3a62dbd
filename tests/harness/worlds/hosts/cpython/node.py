"""node.py MODULE PATTERN FIRST: runs the matching tests of one of CPython's modules, from the one with index FIRST.

Prints lines of JSON behind a marker: the names of the tests, then the start and the outcome of each, then the end.
"""
import importlib
import json
import os
import re
import socket
import sys
import unittest

from test import support

MARKER = "\ncpython-event "
LEFT_OUT = re.compile("settime|sethostname|vsock", re.IGNORECASE)  # they would reach beyond the namespaces

output = os.dup(1)  # some tests replace the standard output
pid = os.getpid()


def report(**event):
    if os.getpid() == pid:
        os.write(output, (MARKER + json.dumps(event) + "\n").encode())


def flatten(suite):
    for test in suite:
        yield from flatten(test) if isinstance(test, unittest.TestSuite) else [test]


def is_left_out(name):
    return LEFT_OUT.search(name.replace("settimeout", "").replace("SetTimeout", ""))


class Result(unittest.TestResult):
    def startTest(self, test):
        super().startTest(test)
        self.errors, self.failures, self.skipped = [], [], []
        report(start=test.id())

    def stopTest(self, test):
        super().stopTest(test)
        failed = self.errors + self.failures
        outcome = "failed" if failed else "skipped" if self.skipped else "passed"
        report(test=test.id(), outcome=outcome, why="".join(why for _, why in (failed or self.skipped)[:1]))


def main(module, pattern, first):
    support.use_resources = []  # no internet, and no tests that take minutes
    support.verbose = 0
    vars(socket).pop("IOCTL_VM_SOCKETS_GET_LOCAL_CID", None)  # or importing test_socket opens /dev/vsock
    suite = unittest.defaultTestLoader.loadTestsFromModule(importlib.import_module("test." + module))
    tests = [test for test in flatten(suite) if re.search(pattern, test.id()) and not is_left_out(test.id())]
    report(tests=[test.id() for test in tests])
    unittest.TestSuite(tests[int(first):]).run(Result())
    report(end=True)
    os._exit(0)  # without waiting for threads that a failed test has left


main(*sys.argv[1:])
