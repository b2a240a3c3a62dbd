<?xml version="1.0" encoding="UTF-8"?>
<testsuites tests="6" failures="7" errors="1" time="4.294335">
	<testsuite tests="2" failures="2" time="0.013000" name="shop/exits" timestamp="2027-01-03T09:30:01Z">
		<properties>
			<property name="go.version" value="go1.19.8 linux/amd64"></property>
		</properties>
		<testcase classname="shop/exits" name="TestPay" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestPay&#xA;    exits_test.go:8: connection refused&#xA;--- FAIL: TestPay (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/exits" name="TestLedger" time="-0.000000">
			<failure message="Failed" type="">=== RUN   TestLedger&#xA;the ledger is corrupt&#xA;</failure>
		</testcase>
	</testsuite>
	<testsuite tests="2" failures="2" time="1.016000" name="shop/hangs" timestamp="2027-01-03T09:30:01Z">
		<properties>
			<property name="go.version" value="go1.19.8 linux/amd64"></property>
		</properties>
		<testcase classname="shop/hangs" name="TestPay" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestPay&#xA;    hangs_test.go:7: connection refused&#xA;--- FAIL: TestPay (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/hangs" name="TestLedger" time="-0.000000">
			<failure message="Failed" type="">=== RUN   TestLedger&#xA;panic: test timed out after 1s&#xA;&#xA;goroutine 8 [running]:&#xA;testing.(*M).startAlarm.func1()&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:2036 +0x8e&#xA;created by time.goFunc&#xA;&#x9;/usr/lib/go-1.19/src/time/sleep.go:176 +0x32&#xA;&#xA;goroutine 1 [chan receive]:&#xA;testing.(*T).Run(0xc000007380, {0x52514f?, 0x4b7e85?}, 0x52f778)&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:1494 +0x37a&#xA;testing.runTests.func1(0xc000068390?)&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:1846 +0x6e&#xA;testing.tRunner(0xc000007380, 0xc000064cd8)&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:1446 +0x10b&#xA;testing.runTests(0xc000000140?, {0x5fe500, 0x2, 0x2}, {0x508500?, 0xc00006f140?, 0x606b60?})&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:1844 +0x456&#xA;testing.(*M).Run(0xc000000140)&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:1726 +0x5d9&#xA;main.main()&#xA;&#x9;_testmain.go:49 +0x1aa&#xA;&#xA;goroutine 7 [select (no cases)]:&#xA;shop/hangs.TestLedger(0x0?)&#xA;&#x9;/shop/go/hangs/hangs_test.go:9 +0x17&#xA;testing.tRunner(0xc000007860, 0x52f778)&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:1446 +0x10b&#xA;created by testing.(*T).Run&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:1493 +0x35f&#xA;</failure>
		</testcase>
	</testsuite>
	<testsuite tests="2" failures="2" time="0.013000" name="shop/panics" timestamp="2027-01-03T09:30:01Z">
		<properties>
			<property name="go.version" value="go1.19.8 linux/amd64"></property>
		</properties>
		<testcase classname="shop/panics" name="TestPay" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestPay&#xA;    panics_test.go:7: connection refused&#xA;--- FAIL: TestPay (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/panics" name="TestLedger" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestLedger&#xA;--- FAIL: TestLedger (0.00s)&#xA;panic: the ledger is corrupt [recovered]&#xA;&#x9;panic: the ledger is corrupt&#xA;&#xA;goroutine 7 [running]:&#xA;testing.tRunner.func1.2({0x5031a0, 0x551d60})&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:1396 +0x24e&#xA;testing.tRunner.func1()&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:1399 +0x39f&#xA;panic({0x5031a0, 0x551d60})&#xA;&#x9;/usr/lib/go-1.19/src/runtime/panic.go:884 +0x212&#xA;shop/panics.TestLedger(0x0?)&#xA;&#x9;/shop/go/panics/panics_test.go:9 +0x27&#xA;testing.tRunner(0xc000007860, 0x52f788)&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:1446 +0x10b&#xA;created by testing.(*T).Run&#xA;&#x9;/usr/lib/go-1.19/src/testing/testing.go:1493 +0x35f&#xA;</failure>
		</testcase>
	</testsuite>
	<testsuite tests="0" failures="0" time="0.006000" name="shop/setup" timestamp="2027-01-03T09:30:01Z">
		<properties>
			<property name="go.version" value="go1.19.8 linux/amd64"></property>
		</properties>
		<testcase classname="" name="TestMain" time="0.000000">
			<failure message="Failed" type="">the ledger is corrupt&#xA;FAIL&#x9;shop/setup&#x9;0.005s&#xA;</failure>
		</testcase>
	</testsuite>
</testsuites>