package saved_test

import (
	"fmt"
	"log"
	"os"

	"graven/proof"
	"graven/proof/saved"
)

func Example() {
	keyFile, err := os.Open("../../testdata/format/armor/log.vkey")
	if err != nil {
		log.Fatal(err)
	}
	defer keyFile.Close()
	vkey, err := saved.ReadVKey(keyFile, proof.TypeEd25519)
	if err != nil {
		log.Fatal(err)
	}
	v, err := proof.NewVerifier(vkey)
	if err != nil {
		log.Fatal(err)
	}

	proofFile, err := os.Open("../../testdata/format/armor/armored.proof")
	if err != nil {
		log.Fatal(err)
	}
	defer proofFile.Close()
	result, err := saved.ReadProof(proofFile, v.Verify)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Subject())
	// Output: record:1
}
