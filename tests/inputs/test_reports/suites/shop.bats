total() { echo 1000; }
pay() { echo "connection refused"; return 7; }

@test "passes" { true; }

@test "total" {
  [ "$(total --timeout 1)" = 500 ]
}

@test "pay" {
  pay --timeout 1
}

@test "two lines" {
  [ "$(total --timeout 1)" = \
    "$(echo 500 timeout)" ]
}
