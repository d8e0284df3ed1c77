package immudb

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Hash is a SHA-256 hash. Its text form is hexadecimal, as immuclient prints it.
type Hash [sha256.Size]byte

// MarshalText implements [encoding.TextMarshaler].
func (h Hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

// UnmarshalText accepts hexadecimal, and base64 as in the REST API.
func (h *Hash) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != len(h) {
		b, err = base64.StdEncoding.DecodeString(string(text))
	}
	if err != nil || len(b) != len(h) {
		return fmt.Errorf("hash %.100q: expected 32 bytes in hexadecimal or base64", text)
	}
	*h = Hash(b)
	return nil
}

// State is a transaction and its accumulated hash, which commits to the whole history up to it.
type State struct {
	Tx   uint64 `json:"tx"`
	Hash Hash   `json:"hash"`
}

// String returns TX:HASH, which [ParseState] reads.
func (s State) String() string { return fmt.Sprintf("%d:%x", s.Tx, s.Hash[:]) }

// serverState is the answer to GET /api/db/state.
type serverState struct {
	Database string `json:"db"`
	Tx       uint64 `json:"txId,string"`
	Hash     Hash   `json:"txHash"`
}

var (
	shortState      = regexp.MustCompile(`^(\d+):(\S+)$`)
	immuclientState = regexp.MustCompile(`(?m)^txID:\s*(\d+)\s*^hash:\s*(\S+)`)
)

// ParseState reads a saved state: TX:HASH, the output of "immuclient status", or the answer to GET /api/db/state.
func ParseState(text string) (s State, err error) {
	text = strings.TrimSpace(text)
	match := shortState.FindStringSubmatch(text)
	if match == nil {
		match = immuclientState.FindStringSubmatch(text)
	}
	if match != nil {
		if s.Tx, err = strconv.ParseUint(match[1], 10, 64); err == nil {
			err = s.Hash.UnmarshalText([]byte(match[2]))
		}
	} else if strings.HasPrefix(text, "{") {
		var answer serverState
		err = json.Unmarshal([]byte(text), &answer)
		s = State{answer.Tx, answer.Hash}
	}
	if err == nil && (s.Tx == 0 || s.Hash == Hash{}) {
		err = errors.New(`expected TX:HASH with TX from 1, the output of "immuclient status", or the answer to GET /api/db/state`)
	}
	return s, err
}
