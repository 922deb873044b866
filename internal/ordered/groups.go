package ordered

// Groups divides list by key. The groups are in the order of their first elements.
func Groups[T any, K comparable](list []T, key func(T) K) (groups [][]T) {
	index := map[K]int{}
	for _, element := range list {
		k := key(element)
		if _, known := index[k]; !known {
			index[k], groups = len(groups), append(groups, nil)
		}
		groups[index[k]] = append(groups[index[k]], element)
	}
	return groups
}
