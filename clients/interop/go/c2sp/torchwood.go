package main

import (
	"crypto"
	"crypto/ed25519"
	"encoding/base64"
	"strings"

	"filippo.io/torchwood"
	"github.com/transparency-dev/formats/proof"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

func byTorchwood(trusted policy, claim proof.TLogProof, leaf []byte) verdict {
	signed, err := note.Open(claim.Checkpoint, note.VerifierList(must(note.NewVerifier(trusted.log))))
	if err != nil {
		return badCheckpoint
	}
	head := must(torchwood.ParseCheckpoint(signed.Text))
	if !trusted.hasQuorum(func(witness string) bool {
		_, err := note.Open(claim.Checkpoint, note.VerifierList(torchwoodVerifier(witness)))
		return err == nil
	}) {
		return badCosignatures
	}
	hash, path := tlog.RecordHash(leaf), pathOf[tlog.Hash](claim)
	if tlog.CheckRecord(path, head.N, head.Hash, int64(claim.Index), hash) != nil {
		return badInclusion
	}
	return accepted
}

func torchwoodVerifier(text string) note.Verifier {
	parts := strings.SplitN(text, "+", 3)
	key := must(base64.StdEncoding.DecodeString(parts[2]))[1:]
	return must(torchwood.NewCosignatureSigner(parts[0], publicHalf{key: key})).Verifier()
}

// publicHalf is a signer that cannot sign: this version makes verifiers from signers only.
type publicHalf struct {
	crypto.Signer
	key ed25519.PublicKey
}

func (half publicHalf) Public() crypto.PublicKey { return half.key }
