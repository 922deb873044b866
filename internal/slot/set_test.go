package slot

import "testing"

func TestSet(t *testing.T) {
	for text, want := range map[string]string{"": "", "5": "5", "7-9,5,6": "5-9", "0-16383": "0-16383", "1,3,16383": "1,3,16383"} {
		if s, err := ParseSet(text); err != nil || s.String() != want {
			t.Errorf("%q: %v, %v", text, s, err)
		}
	}
	for _, bad := range []string{"x", "5-", "9-7", "16384", "-1", "1,,2"} {
		if _, err := ParseSet(bad); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
