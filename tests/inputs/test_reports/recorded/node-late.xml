<?xml version="1.0" encoding="utf-8"?>
<testsuites>
	<testcase name="pays" time="0.009732" classname="test" failure="connection refused">
		<failure type="testCodeFailure" message="connection refused">
Error [ERR_TEST_FAILURE]: connection refused
    at AsyncResource.runInAsyncScope (node:async_hooks:206:9) {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: Error: connection refused
      at TestContext.&lt;anonymous> (/shop/late.test.js:3:28)
      at Test.runInAsyncScope (node:async_hooks:206:9)
      at Test.run (node:internal/test_runner/test:796:25)
      at Test.processPendingSubtests (node:internal/test_runner/test:526:18)
      at node:internal/test_runner/harness:255:12
      at node:internal/process/task_queues:140:7
      at AsyncResource.runInAsyncScope (node:async_hooks:206:9)
      at AsyncResource.runMicrotask (node:internal/process/task_queues:137:8)
}
		</failure>
	</testcase>
	<testcase name="leaves work" time="0.001313" classname="test"/>
	<!-- Error: Test "leaves work" at late.test.js:4:1 generated asynchronous activity after the test ended. This activity created the error "Error: charged twice" and would have caused the test to fail, but instead triggered an uncaughtException event. -->
	<!-- tests 2 -->
	<!-- suites 0 -->
	<!-- pass 1 -->
	<!-- fail 1 -->
	<!-- cancelled 0 -->
	<!-- skipped 0 -->
	<!-- todo 0 -->
	<!-- duration_ms 671.018513 -->
</testsuites>
