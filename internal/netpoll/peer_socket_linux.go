package netpoll

import (
	"encoding/binary"
	"time"

	"golang.org/x/sys/unix"
)

// PeerOf tells a close from a half-close, after the peer has ended its input to c. TCP sends the same FIN for both,
// but for a peer on this host, the kernel knows whether a process still has the socket.
func PeerOf(c Conn) Peer {
	switch fd := c.FD(); {
	case fd < 0:
		return PeerUnknown
	case fdBroken(fd):
		return PeerGone
	case c.Unix():
		return PeerReading
	}
	local, _ := unix.Getsockname(c.FD())
	remote, _ := unix.Getpeername(c.FD())
	found, err := findSocket(remote, local)
	switch {
	case err != nil, found.Header.Type != unix.SOCK_DIAG_BY_FAMILY, found.State == unix.BPF_TCP_LISTEN:
		return PeerUnknown
	case found.Inode == 0:
		return PeerGone
	}
	return PeerReading
}

// InputAge returns how long ago data last arrived on c. The kernel records that only for TCP.
func InputAge(c Conn) (age time.Duration, ok bool) {
	info, err := unix.GetsockoptTCPInfo(c.FD(), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0, false
	}
	return time.Duration(info.Last_data_recv) * time.Millisecond, true
}

// The messages of sock_diag(7).
type (
	socketID struct {
		Ports     [2][2]byte // source and destination, in network byte order
		Addresses [2][16]byte
		_         uint32
		Cookie    int64
	}
	socketQuery struct {
		Header                 unix.NlMsghdr
		Family, Protocol, _, _ uint8
		States                 int32
		ID                     socketID
	}
	socketReport struct {
		Header         unix.NlMsghdr
		_, State, _, _ uint8
		ID             socketID
		_              [4]uint32
		Inode          uint32
	}
)

// findSocket looks up a TCP socket of this network namespace. It does not block.
func findSocket(source, destination unix.Sockaddr) (found socketReport, err error) {
	const wildcard = -1
	q := socketQuery{Protocol: unix.IPPROTO_TCP, States: wildcard, ID: socketID{Cookie: wildcard}}
	q.Header = unix.NlMsghdr{Len: uint32(binary.Size(q)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	for i, addr := range []unix.Sockaddr{source, destination} {
		var port int
		switch a := addr.(type) {
		case *unix.SockaddrInet4:
			q.Family, port = unix.AF_INET, a.Port
			copy(q.ID.Addresses[i][:], a.Addr[:])
		case *unix.SockaddrInet6:
			q.Family, port, q.ID.Addresses[i] = unix.AF_INET6, a.Port, a.Addr
		}
		binary.BigEndian.PutUint16(q.ID.Ports[i][:], uint16(port))
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return found, err
	}
	defer unix.Close(fd)
	query, _ := binary.Append(nil, binary.NativeEndian, q) // it has a fixed size
	if _, err = unix.Write(fd, query); err != nil {
		return found, err
	}
	reply := make([]byte, binary.Size(found))
	if _, err = unix.Read(fd, reply); err == nil {
		_, err = binary.Decode(reply, binary.NativeEndian, &found)
	}
	return found, err
}
