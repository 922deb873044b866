package config

import (
	"strings"
	"testing"
)

func TestClusterDatabases(t *testing.T) {
	if _, err := loadText(t, "cluster-databases 1"); err != nil {
		t.Error(err)
	}
	if _, err := loadText(t, "cluster-databases 16"); err == nil || !strings.Contains(err.Error(), "only database 0") {
		t.Errorf("cluster-databases 16: %v", err)
	}
}
