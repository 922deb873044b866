//go:build linux

package sandbox

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// diskBytes is the capacity of a disk. Its image takes memory only for the blocks that were written.
	diskBytes = 512 << 20
	// ext4Shutdown is EXT4_IOC_SHUTDOWN, and ext4NoLogFlush makes it write neither data nor the journal.
	ext4Shutdown   = 0x8004587d
	ext4NoLogFlush = 2
	fillerName     = "filler"
)

// A Disk is an ext4 file system on a loop device, whose image is an anonymous file in memory. The caller
// should have a mount namespace of its own, so that the kernel removes the disk however the program ends.
// It is not safe for concurrent use.
type Disk struct {
	Dir    string   // the mount point
	device *os.File // the loop device, which is detached once it is closed and unmounted
}

// NewDisk mounts an empty disk on dir, which it creates.
func NewDisk(dir string) (*Disk, error) {
	fd, err := unix.MemfdCreate("disk", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	image := os.NewFile(uintptr(fd), "disk image")
	defer image.Close()
	if err := errors.Join(image.Truncate(diskBytes), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	mkfs := exec.Command("mkfs.ext4", "-q", "-F", "-b", "4096", "-m", "0", "-N", "2048", "-J", "size=4", "-E", "nodiscard,lazy_journal_init", "/proc/self/fd/3")
	mkfs.ExtraFiles = []*os.File{image}
	if out, err := mkfs.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("mkfs.ext4: %w: %s", err, out)
	}
	d := &Disk{Dir: dir}
	if d.device, err = attachLoop(image); err != nil {
		return nil, err
	}
	if err := d.mount(); err != nil {
		return nil, errors.Join(err, d.device.Close())
	}
	return d, nil
}

// attachLoop binds image to an unused loop device.
func attachLoop(image *os.File) (*os.File, error) {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	for attempts := 0; ; attempts++ {
		n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, os.NewSyscallError("LOOP_CTL_GET_FREE", err)
		}
		device, err := os.OpenFile(fmt.Sprint("/dev/loop", n), os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		err = unix.IoctlLoopConfigure(int(device.Fd()), &unix.LoopConfig{Fd: uint32(image.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}})
		if err == nil {
			return device, nil
		}
		device.Close()
		if err != unix.EBUSY || attempts == 100 { // EBUSY: another caller took the device first
			return nil, os.NewSyscallError("LOOP_CONFIGURE", err)
		}
	}
}

func (d *Disk) mount() error {
	// Without noauto_da_alloc, ext4 would cover up for a rename that no fsync precedes.
	return os.NewSyscallError("mount", unix.Mount(d.device.Name(), d.Dir, "ext4", unix.MS_NOATIME, "noauto_da_alloc,noinit_itable"))
}

// unmount waits for open files, which a child process holds briefly between fork and exec.
func (d *Disk) unmount() error {
	err := unix.Unmount(d.Dir, 0)
	for began := time.Now(); err == unix.EBUSY && time.Since(began) < 10*time.Second; err = unix.Unmount(d.Dir, 0) {
		time.Sleep(10 * time.Millisecond)
	}
	return os.NewSyscallError("umount "+d.Dir, err)
}

// withRoot calls f with a descriptor of the disk's root directory. It fails if the disk is not mounted,
// because the directory then belongs to the caller's own file system.
func (d *Disk) withRoot(f func(fd int) error) error {
	root, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	defer root.Close()
	var dir, device unix.Stat_t
	if err := errors.Join(unix.Fstat(int(root.Fd()), &dir), unix.Fstat(int(d.device.Fd()), &device)); err != nil {
		return err
	}
	if dir.Dev != device.Rdev {
		return fmt.Errorf("%s is not mounted on %s", d.device.Name(), d.Dir)
	}
	return f(int(root.Fd()))
}

// CutPower discards everything that has not reached the disk, and mounts it again. No file may be open.
func (d *Disk) CutPower() error {
	err := d.withRoot(func(fd int) error {
		return os.NewSyscallError("EXT4_IOC_SHUTDOWN", unix.IoctlSetPointerInt(fd, ext4Shutdown, ext4NoLogFlush))
	})
	if err == nil {
		err = d.unmount()
	}
	if err == nil {
		err = d.mount()
	}
	return err
}

// Sync makes all earlier changes durable.
func (d *Disk) Sync() error { return d.withRoot(unix.Syncfs) }

// Fill takes all free space until [Disk.Free]. Call it again to also take what has been freed since.
func (d *Disk) Fill() error {
	return d.withRoot(func(root int) error {
		fd, err := unix.Openat(root, fillerName, unix.O_WRONLY|unix.O_CREAT|unix.O_CLOEXEC, 0o600)
		if err != nil {
			return os.NewSyscallError("create the filler", err)
		}
		defer unix.Close(fd)
		for {
			if err := unix.Fallocate(fd, 0, 0, diskBytes); err == unix.ENOSPC {
				return nil
			} else if err != unix.EINTR {
				return os.NewSyscallError("fallocate", err)
			}
		}
	})
}

// Free undoes Fill.
func (d *Disk) Free() error {
	return errors.Join(os.Remove(filepath.Join(d.Dir, fillerName)), d.Sync())
}

// Close destroys the disk. If keep is set, its files remain in Dir.
func (d *Disk) Close(keep bool) error {
	if !keep {
		return errors.Join(d.unmount(), d.device.Close())
	}
	kept := d.Dir + ".kept"
	_ = os.Remove(filepath.Join(d.Dir, fillerName)) // exists only during a fault
	return errors.Join(os.CopyFS(kept, os.DirFS(d.Dir)), d.Close(false), os.Remove(d.Dir), os.Rename(kept, d.Dir))
}
