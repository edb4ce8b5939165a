package nemesis

import (
	"strings"
	"time"
)

// rotate replaces all certificates. That takes a while, because nodes load only files that have stayed the same for a second.
func rotate(a *attack) error {
	shown, err := a.operator.Rotate(a.ctx)
	if len(shown) > 0 {
		a.note("shown", "%s", strings.Join(shown, ", "))
		a.effect = "new certificates are used by " + a.detail["shown"]
	}
	return err
}

// transfer asks the leader to transfer leadership to any other node.
func transfer(a *attack) error { return a.target.Transfer(a.ctx, "") }

// transferOften repeats that every second or two. It is no error if there is no leader just then.
func transferOften(a *attack) error {
	asked, refused := 1, 0
	for a.sleepWithin(time.Second, 2*time.Second) {
		asked++
		if err := transfer(a); err != nil && a.ctx.Err() == nil {
			refused++
		}
	}
	a.note("asked", "%d leadership transfers, of which %d failed", asked, refused)
	return nil
}
