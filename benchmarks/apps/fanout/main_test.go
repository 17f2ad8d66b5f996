package main

import "testing"

func TestVote(t *testing.T) {
	a, b, c, failed := response{200, "", "a"}, response{200, "", "b"}, response{500, "", "a"}, response{}
	for name, test := range map[string]struct {
		received []response
		ok       bool
	}{
		"a majority does not wait for the last app": {[]response{a, a, a}, true},
		"the first response is outvoted":            {[]response{b, a, a, a}, true},
		"the most common one without a majority":    {[]response{b, c, a, a}, true},
		"too few apps respond":                      {[]response{a, failed, a, failed}, false},
	} {
		responses := make(chan response, 4)
		for _, one := range test.received {
			responses <- one
		}
		if chosen, ok := vote(responses, 4); chosen != a || ok != test.ok {
			t.Errorf("%s: got %v, %v", name, chosen, ok)
		}
	}
}
