package state

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"unicode/utf8"
)

// Passwords may contain arbitrary bytes, but JSON requires UTF-8. Strings that are not valid UTF-8 are
// therefore stored as base64 with a reserved prefix.

const bytesMark = "\x00base64:"

func toJSON(s string) string {
	if utf8.ValidString(s) && !strings.HasPrefix(s, bytesMark) {
		return s
	}
	return bytesMark + base64.StdEncoding.EncodeToString([]byte(s))
}

func fromJSON(s string) string {
	text, marked := strings.CutPrefix(s, bytesMark)
	if b, err := base64.StdEncoding.DecodeString(text); marked && err == nil {
		return string(b)
	}
	return s
}

// recode returns s with f applied to all names, passwords and paths.
func (s Settings) recode(f func(string) string) Settings {
	s.AuthUser, s.AuthPass = f(s.AuthUser), f(s.AuthPass)
	s.NotificationScript, s.ClientReconfigScript = f(s.NotificationScript), f(s.ClientReconfigScript)
	s.PreFailoverScript = f(s.PreFailoverScript)
	if s.Renames != nil {
		renames := make(map[string]string, len(s.Renames))
		for k, v := range s.Renames {
			renames[f(k)] = f(v)
		}
		s.Renames = renames
	}
	return s
}

// MarshalJSON encodes the settings, preserving strings that are not UTF-8.
func (s Settings) MarshalJSON() ([]byte, error) {
	type plain Settings
	return json.Marshal(plain(s.recode(toJSON)))
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (s *Settings) UnmarshalJSON(b []byte) error {
	type plain Settings
	if err := json.Unmarshal(b, (*plain)(s)); err != nil {
		return err
	}
	*s = s.recode(fromJSON)
	return nil
}

// recode returns e with f applied to each value.
func (e Edit) recode(f func(string) string) Edit {
	values := make([]string, len(e.Values))
	for i, v := range e.Values {
		values[i] = f(v)
	}
	return Edit{Option: e.Option, Values: values}
}

// MarshalJSON encodes the edit, preserving strings that are not UTF-8.
func (e Edit) MarshalJSON() ([]byte, error) {
	type plain Edit
	return json.Marshal(plain(e.recode(toJSON)))
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (e *Edit) UnmarshalJSON(b []byte) error {
	type plain Edit
	if err := json.Unmarshal(b, (*plain)(e)); err != nil {
		return err
	}
	*e = e.recode(fromJSON)
	return nil
}
