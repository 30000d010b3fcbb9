package readiness

import "testing"

func TestReach(t *testing.T) {
	connects := Reply{Port: 53, Tried: ByConnect, Passed: ByConnect}
	resolves := Reply{Port: 53, Main: true, Tried: ByQuery, Passed: ByQuery}
	frozen := Reply{Port: 53, Main: true, Tried: ByQuery, Passed: ByConnect}
	silent := Reply{Port: 53, Main: true, Tried: ByQuery}
	closed := Reply{Port: 53, Tried: ByConnect}
	checked := Reply{Port: 8080, Main: true, Tried: ByOwnCheck, Passed: ByOwnCheck}
	dropped := Reply{Port: 8080, Main: true, Tried: ByOwnCheck}
	web := Reply{Port: 80, Tried: ByConnect, Passed: ByConnect}
	for name, row := range map[string]struct {
		before, now []Reply
		want        bool
	}{
		"as before":                    {[]Reply{resolves}, []Reply{resolves}, true},
		"silent":                       {[]Reply{resolves}, []Reply{silent}, false},
		"frozen":                       {[]Reply{resolves}, []Reply{frozen}, false},
		"UDP has never got through":    {[]Reply{frozen}, []Reply{frozen}, true},
		"UDP was turned off":           {[]Reply{resolves}, []Reply{connects}, true},
		"the server has changed ports": {[]Reply{resolves}, []Reply{closed, web}, true},
		"only an exporter answers":     {[]Reply{checked, web}, []Reply{dropped, web}, false},
		"only its web page answers":    {[]Reply{resolves, web}, []Reply{frozen, web}, false},
	} {
		if got := Reach(nil).After(row.before).Answered(row.now); got != row.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
