<?xml version="1.0" encoding="UTF-8"?>
<testsuite xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:noNamespaceSchemaLocation="https://maven.apache.org/surefire/maven-surefire-plugin/xsd/surefire-test-report.xsd" name="ShopTest" time="0.519" tests="9" errors="1" skipped="0" failures="6">
  <testcase name="passes" classname="ShopTest" time="0.014"/>
  <testcase name="flaky" classname="ShopTest" time="0">
    <flakyFailure message="charged twice" type="java.lang.AssertionError">
      <stackTrace>java.lang.AssertionError: charged twice
	at ShopTest.flaky(ShopTest.java:17)
</stackTrace>
    </flakyFailure>
  </testcase>
  <testcase name="total" classname="ShopTest" time="0">
    <error message="Connection refused" type="java.net.ConnectException">java.net.ConnectException: Connection refused
	at ShopTest.total(ShopTest.java:12)
</error>
    <rerunFailure message="expected:&lt;500&gt; but was:&lt;1000&gt;" type="java.lang.AssertionError">
      <stackTrace><![CDATA[java.lang.AssertionError: expected:<500> but was:<1000>
	at ShopTest.total(ShopTest.java:13)
]]></stackTrace>
    </rerunFailure>
  </testcase>
  <testcase name="colours" classname="ShopTest" time="0.019">
    <failure message="&amp;#27;[31mcharged twice&amp;#27;[0m" type="java.lang.AssertionError"><![CDATA[java.lang.AssertionError: &amp#27;[31mcharged twice&amp#27;[0m
	at ShopTest.colours(ShopTest.java:22)
]]></failure>
    <rerunFailure message="&amp;#27;[31mcharged twice&amp;#27;[0m" type="java.lang.AssertionError">
      <stackTrace><![CDATA[java.lang.AssertionError: &amp#27;[31mcharged twice&amp#27;[0m
	at ShopTest.colours(ShopTest.java:22)
]]></stackTrace>
    </rerunFailure>
  </testcase>
  <testcase name="bareWithTimeout" classname="ShopTest" time="0.004">
    <failure type="java.lang.AssertionError">java.lang.AssertionError
	at ShopTest.bareWithTimeout(ShopTest.java:20)
</failure>
    <rerunFailure type="java.lang.AssertionError">
      <stackTrace>java.lang.AssertionError
	at ShopTest.bareWithTimeout(ShopTest.java:20)
</stackTrace>
    </rerunFailure>
  </testcase>
</testsuite>