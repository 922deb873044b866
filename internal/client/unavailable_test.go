package client

import (
	"context"
	"crypto/x509"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
)

func TestIsTransient(t *testing.T) {
	for _, c := range []struct {
		err  error
		want bool
	}{
		{syscall.ECONNREFUSED, true},
		{context.DeadlineExceeded, true},
		{resp.NewError("LOADING Redis is loading the dataset in memory"), true},
		{resp.NewError("BUSY Redis is busy running a script"), true},
		{resp.NewError("ERR max number of clients reached"), true},
		{resp.NewError("ERR max number of clients + cluster connections reached"), true},
		{resp.NewError("WRONGPASS invalid username-password pair"), false},
		{resp.NewError("ERR unknown command 'INFO'"), false},
		{x509.UnknownAuthorityError{}, false},
	} {
		if got := IsTransient(c.err); got != c.want {
			t.Errorf("%v: %t, want %t", c.err, got, c.want)
		}
	}
}
