package sysmon

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// childVariable makes the test binary call Relax before the testing package starts any goroutine.
const childVariable = "SYSMON_TEST_CHILD"

func TestMain(m *testing.M) {
	if os.Getenv(childVariable) == "" {
		os.Exit(m.Run())
	}
	time.AfterFunc(time.Hour, func() {}) // one thread then waits for timers
	processors := runtime.GOMAXPROCS(0)
	relaxed, slow := Relax(), 0
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		if text, _ := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns"); strings.TrimSpace(string(text)) == strconv.Itoa(int(slack)) {
			slow++
		}
	}
	fmt.Printf("relaxed %v, slow threads %d, same processors %v", relaxed, slow, processors == runtime.GOMAXPROCS(0))
}

func TestOnlyOneThreadIsRelaxed(t *testing.T) {
	if _, err := os.ReadFile(fmt.Sprintf("/proc/%d/timerslack_ns", os.Getppid())); err != nil {
		skip.Unsupported(t, "reading the timer slack of another thread needs CAP_SYS_NICE")
	}
	want := "relaxed true, slow threads 1, same processors true"
	if _, _, errno := syscall.AllThreadsSyscall(unix.SYS_GETPID, 0, 0, 0); errno != 0 { // cgo
		want = "relaxed false, slow threads 0, same processors true"
	}
	for _, processors := range []string{"", "1", "3", "64"} {
		child := exec.Command(os.Args[0])
		child.Env = append(os.Environ(), childVariable+"=1", "GOMAXPROCS="+processors)
		if got, err := child.CombinedOutput(); err != nil || string(got) != want {
			t.Errorf("with GOMAXPROCS=%s: %s, %v", processors, got, err)
		}
	}
}
