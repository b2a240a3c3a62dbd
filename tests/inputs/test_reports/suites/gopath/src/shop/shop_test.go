package shop

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func pay(t *testing.T) { require.NoError(t, errors.New("connection refused")) }

func TestWithTimeout(t *testing.T) { pay(t) }

func TestColours(t *testing.T) { t.Error("charged \x1b[1mtwice\x1b[0m") }
