// C2sp has libraries by others judge a tlog-proof: c2sp POLICY < PROOF.
//
// It prints, as JSON, the part at which each library refuses it, or "accepted".
// All hashing and all checking of signatures is theirs.
package main

import (
	"bytes"
	"encoding/json"
	"io"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/transparency-dev/formats/proof"
)

type verdict string

const (
	accepted        verdict = "accepted"
	badCheckpoint   verdict = "checkpoint"
	badCosignatures verdict = "cosignatures"
	badInclusion    verdict = "inclusion"
)

type policy struct {
	origin, log string
	witnesses   []string
	quorum      int
}

func main() {
	trusted := parsePolicy(string(must(os.ReadFile(os.Args[1]))))
	var claim proof.TLogProof
	check(claim.Unmarshal(must(io.ReadAll(os.Stdin))))
	leaf := claim.ExtraData[:bytes.Index(claim.ExtraData, []byte("\n\n"))+1]
	check(json.NewEncoder(os.Stdout).Encode(map[string]verdict{
		"sigsum":           bySigsum(trusted, claim, leaf),
		"torchwood":        byTorchwood(trusted, claim, leaf),
		"transparency-dev": byTransparencyDev(trusted, claim, leaf),
	}))
}

func parsePolicy(text string) (parsed policy) {
	for line := range strings.Lines(text) {
		switch words := strings.Fields(line); words[0] {
		case "log":
			parsed.log = words[1]
			parsed.origin, _, _ = strings.Cut(words[1], "+")
		case "witness":
			parsed.witnesses = append(parsed.witnesses, words[2])
		case "group":
			parsed.quorum = must(strconv.Atoi(words[2]))
		}
	}
	return parsed
}

func (p policy) hasQuorum(signed func(witness string) bool) bool {
	count := 0
	for _, witness := range p.witnesses {
		if signed(witness) {
			count++
		}
	}
	return count >= p.quorum
}

func pathOf[Hash ~[32]byte](claim proof.TLogProof) (path []Hash) {
	for _, hash := range claim.Hashes {
		path = append(path, Hash(hash))
	}
	return path
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
