// Evaluates each argument as a template of go-sockaddr. Prints the results as a JSON array, with "" for an error.
package main

import (
	"encoding/json"
	"os"

	"github.com/hashicorp/go-sockaddr/template"
)

func main() {
	results := []string{}
	for _, text := range os.Args[1:] {
		result, _ := template.Parse(text)
		results = append(results, result)
	}
	if json.NewEncoder(os.Stdout).Encode(results) != nil {
		os.Exit(1)
	}
}
