package node

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
)

// savedNames are the inputs saved, by name.
type savedNames chan string

func (s savedNames) Save(name string, _ *cib.Element) error { s <- name; return nil }
func (s savedNames) List() ([]api.InputFile, error)         { return nil, nil }
func (s savedNames) Load(string) ([]byte, error)            { return nil, nil }

// An input is saved when what was decided is under way, and at the end of the daemon at once.
func TestInputsAreSavedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		saved := make(savedNames, 3)
		s := &inputs{wake.NewQueue[savedInput](), saved, slog.New(slog.DiscardHandler)}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go s.run(ctx)
		cib := testCIB(nil, 0, noFencing).Root()
		s.waiting.Post(savedInput{"1", cib})
		time.Sleep(inputWriteDelay - time.Millisecond)
		synctest.Wait()
		if len(saved) > 0 {
			t.Errorf("saved %q at once", <-saved)
		}
		time.Sleep(2 * time.Millisecond)
		synctest.Wait()
		s.waiting.Post(savedInput{"2", cib})
		synctest.Wait()
		stop()
		synctest.Wait()
		if len(saved) != 2 || <-saved != "1" || <-saved != "2" {
			t.Error("inputs 1 and 2 were not saved, once each and in this order")
		}
	})
}
