<?xml version="1.0" encoding="UTF-8"?>
<testsuites tests="2" failures="2" errors="0" time="2.601449">
	<testsuite tests="2" failures="2" time="0.021000" name="shop" timestamp="2027-01-03T09:30:38Z">
		<properties>
			<property name="go.version" value="go1.19.8 linux/amd64"></property>
		</properties>
		<testcase classname="shop" name="TestWithTimeout" time="0.010000">
			<failure message="Failed" type="">=== RUN   TestWithTimeout&#xA;    shop_test.go:10: &#xA;        &#x9;Error Trace:&#x9;/shop/gopath/src/shop/shop_test.go:10&#xA;        &#x9;            &#x9;&#x9;&#x9;&#x9;/shop/gopath/src/shop/shop_test.go:12&#xA;        &#x9;Error:      &#x9;Received unexpected error:&#xA;        &#x9;            &#x9;connection refused&#xA;        &#x9;Test:       &#x9;TestWithTimeout&#xA;--- FAIL: TestWithTimeout (0.01s)&#xA;</failure>
		</testcase>
		<testcase classname="shop" name="TestColours" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestColours&#xA;    shop_test.go:14: charged �[1mtwice�[0m&#xA;--- FAIL: TestColours (0.00s)&#xA;</failure>
		</testcase>
	</testsuite>
</testsuites>