// Prints for each folder whether crypto/x509 finds a valid path from leaf.pem through chain.pem to roots.pem.
package main

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
)

func read(folder, name string) []byte {
	data, err := os.ReadFile(filepath.Join(folder, name))
	if err != nil {
		panic(err)
	}
	return data
}

func main() {
	for _, folder := range os.Args[1:] {
		block, _ := pem.Decode(read(folder, "leaf.pem"))
		leaf, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			panic(err)
		}
		options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
		options.Roots.AppendCertsFromPEM(read(folder, "roots.pem"))
		options.Intermediates.AppendCertsFromPEM(read(folder, "chain.pem"))
		_, err = leaf.Verify(options)
		fmt.Println(err == nil)
	}
}
