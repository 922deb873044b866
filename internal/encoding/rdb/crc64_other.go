//go:build !amd64

package rdb

func foldCRC(crc uint64, p []byte) (_ uint64, rest []byte) { return crc, p }
