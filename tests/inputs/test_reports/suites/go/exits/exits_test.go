package exits

import (
	"log"
	"testing"
)

func TestPay(t *testing.T) { t.Fatal("connection refused") }

func TestLedger(t *testing.T) {
	log.SetFlags(0)
	log.Fatal("the ledger is corrupt")
}
