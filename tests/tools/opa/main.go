// Package main evaluates Rego expressions with Open Policy Agent: a JSON list of texts comes in, a
// list of answers goes out in the same order.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/open-policy-agent/opa/v1/rego"
)

type answer struct {
	Defined bool            `json:"defined"`
	Value   json.RawMessage `json:"value"`
	Error   string          `json:"error"`
}

func evaluate(expression string) answer {
	results, err := rego.New(
		rego.Query("value := "+expression),
		rego.StrictBuiltinErrors(true),
	).Eval(context.Background())
	switch {
	case err != nil:
		return answer{Error: err.Error()}
	case len(results) == 0:
		return answer{}
	}
	value, err := json.Marshal(results[0].Bindings["value"])
	if err != nil {
		return answer{Error: err.Error()}
	}
	return answer{Defined: true, Value: value}
}

func main() {
	var expressions []string
	if err := json.NewDecoder(os.Stdin).Decode(&expressions); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	answers := make([]answer, len(expressions))
	for i, expression := range expressions {
		answers[i] = evaluate(expression)
	}
	if err := json.NewEncoder(os.Stdout).Encode(answers); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
