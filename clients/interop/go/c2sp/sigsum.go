package main

import (
	"bytes"

	"github.com/transparency-dev/formats/proof"
	"sigsum.org/sigsum-go/pkg/checkpoint"
	"sigsum.org/sigsum-go/pkg/crypto"
	"sigsum.org/sigsum-go/pkg/merkle"
)

func bySigsum(trusted policy, claim proof.TLogProof, leaf []byte) verdict {
	var head checkpoint.Checkpoint
	err := head.FromASCII(bytes.NewReader(claim.Checkpoint))
	// Not head.Verify, which assumes the origin of a Sigsum log.
	text, key := []byte(head.FormatCheckpoint(head.Origin)), sigsumKey(trusted.log)
	named := head.KeyId == checkpoint.NewLogKeyId(trusted.origin, key)
	if err != nil || !named || !key.Verify(text, &head.Signature) {
		return badCheckpoint
	}
	_, signatures, _ := bytes.Cut(claim.Checkpoint, []byte("\n\n"))
	lines := must(checkpoint.CosignatureLinesFromASCII(bytes.NewReader(signatures)))
	if !trusted.hasQuorum(func(witness string) bool {
		_, err := head.VerifyCosignatureByKey(lines, sigsumKey(witness))
		return err == nil
	}) {
		return badCosignatures
	}
	hash, path := merkle.HashLeafNode(leaf), pathOf[crypto.Hash](claim)
	if merkle.VerifyInclusion(&hash, claim.Index, head.Size, &head.RootHash, path) != nil {
		return badInclusion
	}
	return accepted
}

func sigsumKey(text string) *crypto.PublicKey {
	var verifier checkpoint.NoteVerifier
	check(verifier.FromString(text))
	return &verifier.PublicKey
}
