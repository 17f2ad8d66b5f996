package main

import (
	"net/url"

	"github.com/transparency-dev/formats/log"
	"github.com/transparency-dev/formats/note"
	"github.com/transparency-dev/formats/proof"
	"github.com/transparency-dev/formats/witness"
	merkle "github.com/transparency-dev/merkle/proof"
	"github.com/transparency-dev/merkle/rfc6962"
)

func byTransparencyDev(trusted policy, claim proof.TLogProof, leaf []byte) verdict {
	verifier := must(note.NewVerifier(trusted.log))
	head, _, _, err := log.ParseCheckpoint(claim.Checkpoint, trusted.origin, verifier)
	if err != nil {
		return badCheckpoint
	}
	if !trusted.hasQuorum(func(key string) bool {
		return must(witness.New(key, &url.URL{})).Satisfied(claim.Checkpoint)
	}) {
		return badCosignatures
	}
	var path [][]byte
	for _, hash := range claim.Hashes {
		path = append(path, hash[:])
	}
	hasher := rfc6962.DefaultHasher
	hash := hasher.HashLeaf(leaf)
	if merkle.VerifyInclusion(hasher, claim.Index, head.Size, hash, path, head.Hash) != nil {
		return badInclusion
	}
	return accepted
}
