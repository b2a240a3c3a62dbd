package broken

import (
	"testing"
)

func TestPay(t *testing.T) { t.Fatal("connection refused") }

func TestLedger(t *testing.T) { timeout() }
