package scenario

import (
	"debug/buildinfo"
	"fmt"
	"path/filepath"
	"time"
)

// row is a row of the table, for one fault.
type row struct {
	name          string
	reads, writes time.Duration // the longest time without a success
	wait          time.Duration // the longest wait of a visitor
	unsure        int           // how many posts and comments were not acknowledged
	target        Targets
}

// print prints the table in the format of a README.
func (s *Story) print() {
	posts, pictures, comments, unsure := s.Diary.Counts()
	took := time.Since(s.began)
	fmt.Printf("\n%s, %s, commit %s, %.1f times as slow as the reference machine, detect-within %v: %d posts (%.1f a minute), %d of them with a picture, %d comments (%.1f a second) acknowledged in %.0f s; %d unsure\n\n",
		s.Name, time.Now().UTC().Format(time.DateOnly), s.commit(), s.Lab.Slowness(), s.DetectWithin, posts, float64(posts)/took.Minutes(), pictures, comments, float64(comments)/took.Seconds(), took.Seconds(), unsure)
	fmt.Print("| fault | reads | target | writes | target | longest wait |\n|---|---|---|---|---|---|\n")
	for _, r := range s.rows {
		fmt.Printf("| %s | %.1f s | %s | %.1f s | %s | %.1f s |\n",
			r.name, r.reads.Seconds(), aim(r.target.Reads), r.writes.Seconds(), aim(r.target.Writes), r.wait.Seconds())
	}
	fmt.Println()
}

func aim(t time.Duration) string {
	if t == 0 {
		return ""
	}
	return fmt.Sprintf("%.1f s", t.Seconds())
}

// commit returns the commit from which the tested daemon was built.
func (s *Story) commit() string {
	info, err := buildinfo.ReadFile(filepath.Join(s.Lab.Bin(), "systoled"))
	if err != nil {
		return "unknown"
	}
	at, changed := "unknown", ""
	for _, v := range info.Settings {
		switch {
		case v.Key == "vcs.revision":
			at = v.Value[:min(len(v.Value), 10)]
		case v.Key == "vcs.modified" && v.Value == "true":
			changed = " with changes"
		}
	}
	return at + changed
}
