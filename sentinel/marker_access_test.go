package sentinel

import "testing"

func TestUsersWithoutMarkers(t *testing.T) {
	for _, tt := range []struct {
		rules                 string
		withReads, onlyWrites bool // it is refused
	}{
		{"on nopass ~* &* +@all", false, false},
		{"on nopass ~* resetchannels +@all", true, true},
		{"off nopass ~* resetchannels +@all", false, false},
		{"on nopass ~* &* +@all -publish", true, true},
		{"on nopass ~* resetchannels &__vedette__:* -@all +set +publish", false, false},
		{"on nopass ~* resetchannels &__vedette__:m:? -@all +set +publish", true, true},
		{"on nopass ~* resetchannels -@all +@read", true, false},
		{"on nopass ~* resetchannels -@all +evalsha", true, true},
		{"on nopass resetchannels -@all (~job:* resetchannels -@all +lpush)", true, true},
		{"on nopass ~* resetchannels -@all +set (resetchannels &__vedette__:* -@all +publish)", false, false},
		{"on nopass resetchannels -@all +psync +replconf +ping", false, false},
		{"on nopass resetchannels &__sentinel__:hello -@all +multi +exec +slaveof +publish +subscribe +script|kill +info", false, false},
	} {
		wantByReads := map[bool]bool{true: tt.withReads, false: tt.onlyWrites}
		for reads, want := range wantByReads {
			if got := usersWithoutMarkers([]string{"user app " + tt.rules}, reads); (len(got) > 0) != want {
				t.Errorf("%s, reads %v: got %q", tt.rules, reads, got)
			}
		}
	}
}
