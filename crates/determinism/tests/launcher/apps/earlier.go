//go:build !go1.22

package main

import "hash/maphash"

// There is no math/rand/v2, but a seed comes from the same generator of the runtime.
func newest() uint64 { return maphash.String(maphash.MakeSeed(), "") }
