<?xml version="1.0" encoding="UTF-8"?>
<testsuites tests="11" failures="9" errors="0" time="1.144787">
	<testsuite tests="11" failures="9" time="0.009000" name="shop/pay" timestamp="2027-01-03T09:29:48Z">
		<properties>
			<property name="go.version" value="go1.19.8 linux/amd64"></property>
		</properties>
		<testcase classname="shop/pay" name="TestPay" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestPay&#xA;    pay_test.go:7: connection refused&#xA;--- FAIL: TestPay (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/pay" name="TestGroup/pay" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestGroup/pay&#xA;    pay_test.go:10: connection refused&#xA;    --- FAIL: TestGroup/pay (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/pay" name="TestGroup" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestGroup&#xA;--- FAIL: TestGroup (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/pay" name="TestOrder/pay" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestOrder/pay&#xA;    pay_test.go:15: connection refused&#xA;    --- FAIL: TestOrder/pay (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/pay" name="TestOrder" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestOrder&#xA;=== CONT  TestOrder&#xA;    pay_test.go:16: charged twice:&#xA;        got 1000&#xA;--- FAIL: TestOrder (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/pay" name="TestSilent" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestSilent&#xA;--- FAIL: TestSilent (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/pay" name="TestTwice" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestTwice&#xA;    pay_test.go:22: connection refused&#xA;    pay_test.go:23: charged twice&#xA;--- FAIL: TestTwice (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/pay" name="TestParallelA" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestParallelA&#xA;=== PAUSE TestParallelA&#xA;=== CONT  TestParallelA&#xA;    pay_test.go:28: connection refused&#xA;--- FAIL: TestParallelA (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/pay" name="TestParallelB" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestParallelB&#xA;=== PAUSE TestParallelB&#xA;=== CONT  TestParallelB&#xA;    pay_test.go:33: charged twice&#xA;--- FAIL: TestParallelB (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="shop/pay" name="TestPasses" time="0.000000"></testcase>
		<testcase classname="shop/pay" name="TestGroup/passes" time="0.000000"></testcase>
	</testsuite>
</testsuites>