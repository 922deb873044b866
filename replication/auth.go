package replication

import (
	"fmt"
	"strings"
)

// authenticate sends masterauth. If that is rejected it tries the previous password, which the master
// may still use during a password rotation.
func (h *handshake) authenticate() error {
	c := h.conf
	if c.MasterAuth == "" {
		return nil
	}
	errReply, err := h.sendAuth(c.MasterAuth)
	if errReply == "" || err != nil {
		return err
	}
	if c.MasterFormer != "" {
		retryReply, err := h.sendAuth(c.MasterFormer)
		if err != nil {
			return err
		}
		if retryReply == "" {
			h.logf(Notice, "The master rejected masterauth but accepted the previous password")
			return nil
		}
	}
	h.logf(Warning, "Unable to AUTH to MASTER: %s", errReply)
	return fmt.Errorf("auth: %s", errReply)
}

// sendAuth sends AUTH and returns the master's error reply, or "" on success.
func (h *handshake) sendAuth(pass string) (errReply string, err error) {
	args := []string{"AUTH", pass}
	if h.conf.MasterUser != "" {
		args = []string{"AUTH", h.conf.MasterUser, pass}
	}
	if err := h.send(args...); err != nil {
		return "", err
	}
	s, err := h.readReply()
	if !strings.HasPrefix(s, "-") {
		s = ""
	}
	return s, err
}
