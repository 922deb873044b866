package rdb

import "golang.org/x/sys/cpu"

// foldBlock is how many bytes foldBlocks processes at a time.
const foldBlock = 64

// foldCRC updates crc with a prefix of p by carry-less multiplication, and returns the rest.
//
// Source: Gopal et al., "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ Instruction".
func foldCRC(crc uint64, p []byte) (_ uint64, rest []byte) {
	for cpu.X86.HasPCLMULQDQ && len(p) >= 2*foldBlock {
		n := min(len(p)&^(foldBlock-1), 256<<10) // assembly cannot be preempted
		var folded [foldBlock]byte
		foldBlocks(&folded, crc, p[:n])
		crc, p = tableCRC(0, folded[:]), p[n:]
	}
	return crc, p
}

// foldBlocks reduces p, which has at least two blocks, to one block whose checksum is that of p after crc.
//
//go:noescape
func foldBlocks(folded *[foldBlock]byte, crc uint64, p []byte)
