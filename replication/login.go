package replication

import (
	"fmt"
	"strings"
)

// authenticate logs in. While a password is changed everywhere, the master may still have the
// former one.
func (h *handshake) authenticate() error {
	c := h.conf
	if c.MasterAuth == "" {
		return nil
	}
	refusal, err := h.login(c.MasterAuth)
	if refusal == "" || err != nil {
		return err
	}
	if c.MasterFormer != "" {
		again, err := h.login(c.MasterFormer)
		if err != nil {
			return err
		}
		if again == "" {
			h.logf(Notice, "The master refuses masterauth and still takes the one before")
			return nil
		}
	}
	h.logf(Warning, "Unable to AUTH to MASTER: %s", refusal)
	return fmt.Errorf("auth: %s", refusal)
}

// login sends AUTH and returns the master's error, "" if it accepts the password.
func (h *handshake) login(pass string) (refusal string, err error) {
	args := []string{"AUTH", pass}
	if h.conf.MasterUser != "" {
		args = []string{"AUTH", h.conf.MasterUser, pass}
	}
	if err := h.send(args...); err != nil {
		return "", err
	}
	s, err := h.reply()
	if !strings.HasPrefix(s, "-") {
		s = ""
	}
	return s, err
}
