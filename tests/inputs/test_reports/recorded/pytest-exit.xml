<?xml version="1.0" encoding="utf-8"?><testsuites><testsuite name="pytest" errors="0" failures="1" skipped="0" tests="1" time="0.631" timestamp="2027-01-03T09:29:29.421064" hostname="host"><testcase classname="test_exit" name="test_pay" time="0.009"><failure message="ConnectionRefusedError: [Errno 111] Connection refused">def test_pay():
&gt;       raise ConnectionRefusedError(111, "Connection refused")
E       ConnectionRefusedError: [Errno 111] Connection refused

test_exit.py:4: ConnectionRefusedError</failure></testcase><testcase time="0.000" /></testsuite></testsuites>