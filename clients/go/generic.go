// Helpers that the standard library of Go 1.19 lacks.

package waxwing

import (
	"hash/maphash"
	"math/rand"
	"sort"
)

// either returns value, or fallback if value is zero.
func either[T comparable](value, fallback T) T {
	var zero T
	if value == zero {
		return fallback
	}
	return value
}

func least(one, other int) int {
	if one < other {
		return one
	}
	return other
}

func has[T comparable](items []T, wanted T) bool {
	for _, item := range items {
		if item == wanted {
			return true
		}
	}
	return false
}

func clone[T any](items []T) []T { return append([]T(nil), items...) }

// newRandom returns a generator with a random seed. The global one has a fixed seed.
func newRandom() *rand.Rand { return rand.New(rand.NewSource(int64(new(maphash.Hash).Sum64()))) }

func shuffled[T any](random *rand.Rand, items []T) []T {
	items = clone(items)
	random.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items
}

// shift removes the first item, and releases its memory.
func shift[T any](items *[]T) (first T) {
	first, (*items)[0] = (*items)[0], first
	if len(*items) == 1 {
		*items = (*items)[:0] // The next append needs no allocation.
	} else {
		*items = (*items)[1:]
	}
	return first
}

func sortedKeys[T any](items map[string]T) []string {
	keys := make([]string, 0, len(items))
	for key := range items {
		keys = append(keys, key)
	}
	sort.Strings(keys)
	return keys
}
