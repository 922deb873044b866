package dict

// groupPages is the number of pages whose one-byte entry counts are packed into one uint64 (a group).
const groupPages = 8

// group packs the entry counts of consecutive pages, one byte per page. Counts saturate at
// maxPageCount, which a randomly seeded hash does not reach in practice.
type group uint64

const maxPageCount = 255

func (g group) count(page int) int { return int(g >> (8 * page) & maxPageCount) }

func (g *group) set(page, n int) {
	*g = *g&^(maxPageCount<<(8*page)) | group(min(n, maxPageCount))<<(8*page)
}

// sum returns the total number of entries in the group.
func (g group) sum() int {
	const even = 0x00ff00ff00ff00ff
	return int((g&even + g>>8&even) * 0x0001000100010001 >> 48)
}

// at returns the page that holds the group's n-th entry, and the entry's index in that page. ok is
// false if n is out of range.
func (g group) at(n int) (page, entry int, ok bool) {
	if n >= g.sum() {
		return 0, 0, false
	}
	for {
		here := int(g & maxPageCount)
		if n < here {
			return page, n, true
		}
		n -= here
		g >>= 8
		page++
	}
}
