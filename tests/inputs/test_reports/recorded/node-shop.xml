<?xml version="1.0" encoding="utf-8"?>
<testsuites>
	<testsuite name="an order" time="0.012973" disabled="0" errors="0" tests="1" failures="1" skipped="0" hostname="host">
		<testcase name="is paid" time="0.007817" classname="test" failure="connection refused">
			<failure type="testCodeFailure" message="connection refused">
Error [ERR_TEST_FAILURE]: connection refused
    at TestContext.&lt;anonymous> (/shop/shop.test.js:6:11)
    at Test.runInAsyncScope (node:async_hooks:206:9)
    at AsyncResource.runInAsyncScope (node:async_hooks:206:9) {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: Error: connection refused
      at TestContext.pay (/shop/shop.test.js:2:27)
      at Test.runInAsyncScope (node:async_hooks:206:9)
      at Test.run (node:internal/test_runner/test:796:25)
      at Test.start (node:internal/test_runner/test:702:17)
      at TestContext.test (node:internal/test_runner/test:292:20)
      at TestContext.&lt;anonymous> (/shop/shop.test.js:6:11)
      at Test.runInAsyncScope (node:async_hooks:206:9)
      at Test.run (node:internal/test_runner/test:796:25)
      at Test.processPendingSubtests (node:internal/test_runner/test:526:18)
      at node:internal/test_runner/harness:255:12
}
			</failure>
		</testcase>
	</testsuite>
	<testsuite name="a group" time="0.005813" disabled="0" errors="0" tests="2" failures="1" skipped="0" hostname="host">
		<testcase name="passes" time="0.000421" classname="test"/>
		<testcase name="pays #1" time="0.004689" classname="test" failure="connection refused">
			<failure type="testCodeFailure" message="connection refused">
Error [ERR_TEST_FAILURE]: connection refused
    at async Promise.all (index 0) {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: Error: connection refused
      at TestContext.pay (/shop/shop.test.js:2:27)
      at Test.runInAsyncScope (node:async_hooks:206:9)
      at Test.run (node:internal/test_runner/test:796:25)
      at Suite.processPendingSubtests (node:internal/test_runner/test:526:18)
      at Test.postRun (node:internal/test_runner/test:889:19)
      at Test.run (node:internal/test_runner/test:835:12)
      at async Promise.all (index 0)
      at async Suite.run (node:internal/test_runner/test:1135:7)
      at async Test.processPendingSubtests (node:internal/test_runner/test:526:7)
}
			</failure>
		</testcase>
	</testsuite>
	<testsuite name="a hook" time="0.001257" disabled="0" errors="0" tests="1" failures="1" skipped="0" hostname="host">
		<testcase name="pays" time="0.000331" classname="test" failure="connection refused">
			<failure type="testCodeFailure" message="connection refused">
Error [ERR_TEST_FAILURE]: connection refused
    at new Promise (&lt;anonymous>)
    at Array.map (&lt;anonymous>) {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: Error: connection refused
      at TestContext.pay (/shop/shop.test.js:2:27)
      at Test.runInAsyncScope (node:async_hooks:206:9)
      at Test.run (node:internal/test_runner/test:796:25)
      at Test.start (node:internal/test_runner/test:702:17)
      at node:internal/test_runner/test:1133:71
      at node:internal/per_context/primordials:482:82
      at new Promise (&lt;anonymous>)
      at new SafePromise (node:internal/per_context/primordials:450:29)
      at node:internal/per_context/primordials:482:9
      at Array.map (&lt;anonymous>)
}
			</failure>
		</testcase>
	</testsuite>
	<testcase name="bare" time="0.042398" classname="test" failure="The expression evaluated to a falsy value:  assert.ok(total({ timeout: 1 }) === 500)">
		<failure type="testCodeFailure" message="The expression evaluated to a falsy value:  assert.ok(total({ timeout: 1 }) === 500)">
[Error [ERR_TEST_FAILURE]: The expression evaluated to a falsy value:

  assert.ok(total({ timeout: 1 }) === 500)
] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: AssertionError [ERR_ASSERTION]: The expression evaluated to a falsy value:
  
    assert.ok(total({ timeout: 1 }) === 500)
  
      at TestContext.&lt;anonymous> (/shop/shop.test.js:18:10)
      at Test.runInAsyncScope (node:async_hooks:206:9)
      at Test.run (node:internal/test_runner/test:796:25)
      at Test.processPendingSubtests (node:internal/test_runner/test:526:18)
      at Suite.postRun (node:internal/test_runner/test:889:19)
      at Suite.run (node:internal/test_runner/test:1150:10)
      at async Test.processPendingSubtests (node:internal/test_runner/test:526:7) {
    generatedMessage: true,
    code: 'ERR_ASSERTION',
    actual: false,
    expected: true,
    operator: '=='
  }
}
		</failure>
	</testcase>
	<testcase name="colours" time="0.000499" classname="test" failure="[31mcharged twice[0m">
		<failure type="testCodeFailure" message="[31mcharged twice[0m">
[Error [ERR_TEST_FAILURE]: [31mcharged twice[0m] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: Error: [31mcharged twice[0m
      at TestContext.&lt;anonymous> (/shop/shop.test.js:20:31)
      at Test.runInAsyncScope (node:async_hooks:206:9)
      at Test.run (node:internal/test_runner/test:796:25)
      at Test.processPendingSubtests (node:internal/test_runner/test:526:18)
      at Test.postRun (node:internal/test_runner/test:889:19)
      at Test.run (node:internal/test_runner/test:835:12)
      at async Test.processPendingSubtests (node:internal/test_runner/test:526:7)
}
		</failure>
	</testcase>
	<testcase name="known" time="0.000406" classname="test" failure="connection refused">
		<skipped type="todo" message="true"/>
		<failure type="testCodeFailure" message="connection refused">
[Error [ERR_TEST_FAILURE]: connection refused] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: Error: connection refused
      at TestContext.pay (/shop/shop.test.js:2:27)
      at Test.runInAsyncScope (node:async_hooks:206:9)
      at Test.run (node:internal/test_runner/test:796:25)
      at Test.processPendingSubtests (node:internal/test_runner/test:526:18)
      at Test.postRun (node:internal/test_runner/test:889:19)
      at Test.run (node:internal/test_runner/test:835:12)
      at async Test.processPendingSubtests (node:internal/test_runner/test:526:7)
}
		</failure>
	</testcase>
	<!-- tests 8 -->
	<!-- suites 2 -->
	<!-- pass 1 -->
	<!-- fail 6 -->
	<!-- cancelled 0 -->
	<!-- skipped 0 -->
	<!-- todo 1 -->
	<!-- duration_ms 886.66524 -->
</testsuites>
