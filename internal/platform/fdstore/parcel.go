package fdstore

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// A parcel is a socket pair whose receiving end is in the store. Connections wait in its queue, as descriptors in
// transit. Receiving them removes them, so no second process can get them, even after a crash. And systemd, which
// compares each new descriptor with all stored ones, has only one to keep.
//
// The first message has the state, as a file in memory, and the sending end, whose close would make systemd
// discard the parcel. The other messages have the connections.

const (
	parcelName = "connections"
	// maxRights is the number of descriptors that Linux accepts in one message.
	maxRights = 253
	// The data of a message is one of these bytes.
	stateTag, connsTag = 'S', 'C'
)

var errIncomplete = errors.New("the stored connections are incomplete")

// Parcel passes connections to the next process.
type Parcel struct{ sender *os.File }

// NewParcel adds an empty parcel to the store, and verifies that the store has kept it. The caller must close it.
// If CheckSuccessor fails, it empties the store instead, so that the next process finds its ports free.
func (s *Store) NewParcel() (*Parcel, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.CheckSuccessor != nil {
		if err := s.CheckSuccessor(); err != nil {
			for _, name := range s.listeners {
				s.remove(name)
			}
			return nil, errors.Join(err, s.barrier())
		}
	}
	sender, receiver, err := socketPair()
	if err != nil {
		return nil, err
	}
	err = errors.Join(s.notify("FDSTORE=1\nFDNAME="+parcelName, receiver), receiver.Close())
	if err == nil {
		err = s.barrier()
	}
	if hangups, _ := unix.Poll([]unix.PollFd{{Fd: int32(descriptor(sender))}}, 0); err == nil && hangups > 0 {
		err = ErrNotKept
	}
	if err != nil {
		sender.Close()
		return nil, err
	}
	return &Parcel{sender}, nil
}

// Fill adds the connections with the given descriptors, and their state. The caller must then close the
// descriptors without using them again.
func (p *Parcel) Fill(state []byte, conns []int) error {
	f, err := memoryFile()
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(state); err != nil {
		return err
	}
	err = p.send(stateTag, descriptor(f), descriptor(p.sender))
	for chunk := range slices.Chunk(conns, maxRights) {
		if err == nil {
			err = p.send(connsTag, chunk...)
		}
	}
	return err
}

func (p *Parcel) send(tag byte, fds ...int) error {
	return os.NewSyscallError("sendmsg", unix.Sendmsg(descriptor(p.sender), []byte{tag}, unix.UnixRights(fds...), nil, unix.MSG_DONTWAIT))
}

// Close leaves the parcel to the store, which discards it if it is empty.
func (p *Parcel) Close() { p.sender.Close() }

// Take returns what the previous process has passed to [Parcel.Fill], if anything. If that process died meanwhile,
// the last connections are missing. Take also closes the stored listeners that [Store.Listen] has not claimed.
func (s *Store) Take() (state []byte, conns []int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropListeners()
	for f := s.claim(parcelName); f != nil; f = s.claim(parcelName) {
		if state == nil && err == nil {
			state, conns, err = unpack(f)
		}
		f.Close()
		s.remove(parcelName)
	}
	return state, conns, err
}

// unpack empties a parcel. After an error, it closes all connections.
func unpack(parcel *os.File) (state []byte, conns []int, err error) {
	for {
		tag, fds, failure := receive(parcel)
		switch err = errors.Join(err, failure); {
		case err != nil, tag == 0:
		case tag == stateTag && state == nil && len(fds) > 0:
			f := os.NewFile(uintptr(fds[0]), "state")
			state, err = io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
			f.Close()
			fds = fds[1:]
		case tag == connsTag && state != nil:
			conns, fds = append(conns, fds...), nil
		default:
			err = errIncomplete
		}
		if Close(fds...); tag == 0 {
			break
		}
	}
	if err != nil {
		Close(conns...)
		return nil, nil, err
	}
	return state, conns, nil
}

// receive returns the next message of a parcel. The tag is 0 if there is none.
func receive(parcel *os.File) (tag byte, fds []int, err error) {
	data, control := make([]byte, 1), make([]byte, unix.CmsgSpace(4*maxRights))
	_, n, flags, _, err := unix.Recvmsg(descriptor(parcel), data, control, receiveFlags)
	if err == unix.EAGAIN {
		return 0, nil, nil
	} else if err != nil {
		return 0, nil, os.NewSyscallError("recvmsg", err)
	}
	if flags&unix.MSG_CTRUNC != 0 {
		err = fmt.Errorf("%w: too many open files", errIncomplete)
	}
	return data[0], Attached(control[:n]), err
}

// Attached returns the descriptors in the control data of a message.
func Attached(control []byte) (fds []int) {
	messages, _ := unix.ParseSocketControlMessage(control) // the kernel has written them
	for _, m := range messages {
		rights, _ := unix.ParseUnixRights(&m)
		fds = append(fds, rights...)
	}
	return fds
}

// Close closes descriptors.
func Close(fds ...int) {
	for _, fd := range fds {
		unix.Close(fd)
	}
}
