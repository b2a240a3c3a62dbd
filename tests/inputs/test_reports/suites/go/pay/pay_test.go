package pay

import "testing"

func TestPasses(t *testing.T) { t.Log("no timeout") }

func TestPay(t *testing.T) { t.Fatal("connection refused") }

func TestGroup(t *testing.T) {
	t.Run("pay", func(t *testing.T) { t.Error("connection refused") })
	t.Run("passes", func(t *testing.T) { t.Log("no timeout") })
}

func TestOrder(t *testing.T) {
	t.Run("pay", func(t *testing.T) { t.Error("connection refused") })
	t.Error("charged twice:\ngot 1000")
}

func TestSilent(t *testing.T) { t.Fail() }

func TestTwice(t *testing.T) {
	t.Error("connection refused")
	t.Error("charged twice")
}

func TestParallelA(t *testing.T) {
	t.Parallel()
	t.Error("connection refused")
}

func TestParallelB(t *testing.T) {
	t.Parallel()
	t.Error("charged twice")
}
