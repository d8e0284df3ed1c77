package record

import (
	"strings"
	"testing"
)

func closingVectors(t *testing.T) []lineVector {
	const log = "ledger.example/2032+2cf5656f+AQECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g"
	const witness = "w+14f42d88+BAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g"
	closing := samplePolicy().Closing(log)
	doc := string(mustPolicy(t, &closing))
	valid := newVector("policy of version 4", []byte(doc), true)
	valid.Leaf = ""
	refused := func(name, from, to string) lineVector {
		return newVector(name, []byte(strings.Replace(doc, from, to, 1)), false)
	}
	return []lineVector{
		valid,
		refused("successor of an open vault", `"closed/1",`, ""),
		refused("empty successor", log, ""),
		refused("version 4 without a successor", `,"successor":"`+log+`"`, ""),
		refused("successor that is no log", log, witness),
		refused("successor in version 3", `"v":4`, `"v":3`),
	}
}
