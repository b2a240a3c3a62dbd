use Test::More;
pass("passes");
is("connection refused", "", "pay without a timeout");
subtest "an order" => sub {
    is(1000, 500, "total");
    done_testing;
};
ok(0, "bare");
TODO: { local $TODO = "later"; ok(0, "known"); }
done_testing;
