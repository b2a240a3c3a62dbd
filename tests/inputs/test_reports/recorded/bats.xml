<?xml version="1.0" encoding="UTF-8"?>
<testsuites time="0.163">
<testsuite name="shop.bats" tests="4" failures="3" errors="0" skipped="0" time="0.163" timestamp="2027-01-03T09:29:42" hostname="host">
    <testcase classname="shop.bats" name="passes" time="0.039" />
    <testcase classname="shop.bats" name="total" time="0.035">
        <failure type="failure">(in test file shop.bats, line 7)
  `[ &quot;$(total --timeout 1)&quot; = 500 ]&#39; failed</failure>
    </testcase>
    <testcase classname="shop.bats" name="pay" time="0.039">
        <failure type="failure">(from function `pay&#39; in file shop.bats, line 2,
 in test file shop.bats, line 11)
  `pay --timeout 1&#39; failed with status 7
connection refused</failure>
    </testcase>
    <testcase classname="shop.bats" name="two lines" time="0.050">
        <failure type="failure">(in test file shop.bats, line 15)
  `[ &quot;$(total --timeout 1)&quot; = \&#39; failed</failure>
    </testcase>

</testsuite>
</testsuites>
