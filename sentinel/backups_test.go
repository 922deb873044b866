package sentinel

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// openAdmin returns a client whose only seed is the first sentinel.
func openAdmin(w *testEnv) *admin.Deployment {
	o := client.Options{Dial: w.net.Host("10.0.3.1").Dial}
	return admin.Open(admin.Access{Sentinels: []string{"10.0.2.1:26379"}, Sentinel: o, Node: o})
}

func goodBackup(id string) diagnosis.BackupReport {
	return diagnosis.BackupReport{Location: "s3://bucket/m", ID: id, Taken: time.Now(), Bytes: 2048}
}

// heldBackup returns the ID of the newest backup in a sentinel's reply to SENTINEL BACKUP GET.
func heldBackup(w *testEnv, x *testSentinel, name string) string {
	w.t.Helper()
	d := openAdmin(w)
	defer d.Close()
	v, err := d.Sentinel(w.t.Context(), x.host.IP()+":26379", "SENTINEL", "BACKUP", name, "GET")
	if err != nil {
		w.t.Fatal(err)
	}
	if v.IsNull() {
		return ""
	}
	var b diagnosis.Backups
	if err := json.Unmarshal(v.Bytes(), &b); err != nil {
		w.t.Fatal(err)
	}
	return b.Status(time.Now()).ID
}

func TestBackupReportsReachEverySentinel(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		d := openAdmin(w)
		defer d.Close()
		for _, id := range []string{"first", "while the seed is down"} {
			if err := d.ReportBackup(w.t.Context(), "m", goodBackup(id)); err != nil {
				t.Fatal(err)
			}
			for _, x := range w.sentinels {
				if x.s != nil && heldBackup(w, x, "m") != id {
					t.Errorf("s%d lacks backup %q", x.n, id)
				}
			}
			w.sentinels[0].kill()
		}
		if err := d.ReportBackup(w.t.Context(), "other", goodBackup("x")); err == nil || !strings.Contains(err.Error(), "No such master") {
			t.Errorf("report about an unknown master: %v", err)
		}
		w.sentinels[1].kill()
		w.sentinels[2].kill()
		if err := d.ReportBackup(w.t.Context(), "m", goodBackup("x")); err == nil {
			t.Error("no error without a sentinel")
		}
	})
}

func TestBackupReportsAreForgotten(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		d := openAdmin(w)
		defer d.Close()
		if err := d.ReportBackup(w.t.Context(), "m", goodBackup("b")); err != nil {
			t.Fatal(err)
		}
		do := func(cmd string) {
			if _, err := w.sentinels[0].do(cmd); err != nil {
				t.Fatalf("%s: %v", cmd, err)
			}
		}
		do("SENTINEL BACKUP m FORGET")
		do("SENTINEL RESET m")
		if heldBackup(w, w.sentinels[0], "m") != "" || heldBackup(w, w.sentinels[1], "m") != "b" {
			t.Error("FORGET must affect one sentinel, and RESET none")
		}
		do("SENTINEL REMOVE m")
		do("SENTINEL MONITOR m 10.0.1.1 6379 2")
		time.Sleep(time.Second)
		if heldBackup(w, w.sentinels[1], "m") != "" {
			t.Error("the reports outlived SENTINEL REMOVE")
		}
	})
}

func TestInvalidBackupReportsAreRejected(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		for args, want := range map[string]string{
			`REPORT`:                          "syntax error",
			`GET x`:                           "syntax error",
			`REPORT {`:                        "malformed JSON",
			`REPORT {"location":"/b"}{}`:      "malformed JSON",
			`REPORT null`:                     "location must be",
			`REPORT {"location":"\u001b[2J"}`: "location must be",
			`REPORT {"location":"s3://key:secret@bucket"}`:                           "credentials",
			`REPORT {"location":"/b","id":"x"}`:                                      "together",
			`REPORT {"location":"/b","every_ms":9000000000000000000}`:                "out of range",
			`REPORT {"location":"/b","id":"x","taken":"2999-01-01T00:00:00Z"}`:       "future",
			`REPORT {"location":"/b","recovery_point":"2999-01-01T00:00:00Z"}`:       "future",
			`REPORT {"location":"/b","error":"` + strings.Repeat("x", 17<<10) + `"}`: "exceeds",
		} {
			if _, err := w.sentinels[0].do("SENTINEL BACKUP m " + args); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%.80s: got %v, want %q", args, err, want)
			}
		}
		if heldBackup(w, w.sentinels[0], "m") != "" {
			t.Error("a rejected report was recorded")
		}
	})
}
