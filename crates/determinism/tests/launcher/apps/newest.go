//go:build go1.22

package main

import "math/rand/v2"

func newest() uint64 { return rand.Uint64() }
