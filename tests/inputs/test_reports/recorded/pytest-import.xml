<?xml version="1.0" encoding="utf-8"?><testsuites><testsuite name="pytest" errors="1" failures="0" skipped="0" tests="1" time="0.172" timestamp="2027-01-03T09:29:28.300101" hostname="host"><testcase classname="" name="test_import" time="0.000"><error message="collection failure">test_import.py:4: in &lt;module&gt;
    connect(timeout=1)
test_import.py:2: in connect
    raise ConnectionRefusedError(111, "Connection refused")
E   ConnectionRefusedError: [Errno 111] Connection refused</error></testcase></testsuite></testsuites>