package setup

import (
	"fmt"
	"os"
	"testing"
)

func TestPay(t *testing.T) { t.Fatal("connection refused") }

func TestMain(m *testing.M) {
	fmt.Println("the ledger is corrupt")
	os.Exit(1)
}
