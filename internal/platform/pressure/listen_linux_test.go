package pressure

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

func TestOwnAcceptQueueOverflows(t *testing.T) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err := cmp.Or(err, unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}), unix.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	var counters [unix.SK_MEMINFO_VARS]uint32
	size := uint32(unsafe.Sizeof(counters))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_MEMINFO,
		uintptr(unsafe.Pointer(&counters)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 || uintptr(size) < unsafe.Sizeof(counters) { // qemu-user passes on only the first counter
		skip.Unsupported(t, "this kernel or emulator lacks SO_MEMINFO")
	}
	addr, _ := unix.Getsockname(fd)
	root := os.DirFS("/")
	before := Read(root)
	for range 200 {
		// Not a limit: dials hang once the queue is full.
		if nc, err := net.DialTimeout("tcp", fmt.Sprint("127.0.0.1:", addr.(*unix.SockaddrInet4).Port), 50*time.Millisecond); err == nil {
			nc.Close()
		}
		if strings.Contains(fmt.Sprint(Read(root).Since(before, time.Hour)), info.SignalAcceptQueue) {
			return
		}
	}
	t.Error("the overflow is not reported")
}
