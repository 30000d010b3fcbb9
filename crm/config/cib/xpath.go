package cib

import (
	"slices"
	"strings"

	"github.com/antchfx/xpath"

	"systole/crm/api/exit"
)

// XPath is a compiled XPath 1.0 expression. It may be used from any goroutine.
type XPath struct{ expr *xpath.Expr }

// MaxXPath bounds the length of an expression, in bytes: it comes from clients.
const MaxXPath = 64 << 10

// MaxXPathSteps bounds the work of one evaluation, because a client's expression is evaluated on every node. It counts moves
// through the tree. Four million take a second or two; //tag[@id='x'] takes up to eight per element of the document.
const MaxXPathSteps = 4_000_000

// CompileXPath reads an expression; the error carries [exit.DataErr].
func CompileXPath(expr string) (x *XPath, err error) {
	defer func() {
		if r := recover(); r != nil { // the library panics on some expressions
			x, err = nil, exit.Errorf(exit.DataErr, "XPath %q: %v", clip([]byte(expr)), r)
		}
	}()
	if len(expr) > MaxXPath {
		return nil, exit.Errorf(exit.DataErr, "the XPath is %d bytes long, but the limit is %d", len(expr), MaxXPath)
	}
	compiled, err := xpath.Compile(expr)
	if err != nil {
		return nil, exit.Errorf(exit.DataErr, "XPath %q: %.200s", clip([]byte(expr)), strings.ReplaceAll(err.Error(), expr, "the expression"))
	}
	return &XPath{compiled}, nil
}

// Find returns the elements at or below root that the expression selects, in
// document order and without repeats. A selected attribute, text or comment
// gives the element it belongs to; the document itself gives root. An
// expression that is not a node set (count(…)), or takes too many steps, is an
// error with [exit.DataErr].
func (x *XPath) Find(root *Element) ([]Path, error) { return x.find(root, MaxXPathSteps) }

func (x *XPath) find(root *Element, maxSteps int) (found []Path, err error) {
	defer func() {
		if r := recover(); r != nil { // the library panics on some operand types
			found, err = nil, exit.Errorf(exit.DataErr, "XPath %q: %v", clip([]byte(x.expr.String())), r)
		}
	}()
	start := &navigator{stack: []ancestor{{e: document(root)}}, attr: noAttr, movesLeft: &maxSteps, numbers: map[place]uint64{}}
	switch v := x.expr.Evaluate(start).(type) {
	case *xpath.NodeIterator:
		for v.MoveNext() {
			found = append(found, v.Current().(*navigator).path())
		}
	default:
		return nil, exit.Errorf(exit.DataErr, "XPath %q evaluates to a value; it must select elements", clip([]byte(x.expr.String())))
	}
	sortPaths(found)
	return slices.CompactFunc(found, func(a, b Path) bool { return slices.Equal(a, b) }), nil
}

// Select compiles an expression, and returns the elements that [XPath.Find] selects with it.
func Select(root *Element, expr string) ([]*Element, error) {
	paths, err := findAll(root, expr)
	if err != nil {
		return nil, err
	}
	found := make([]*Element, len(paths))
	for i, p := range paths {
		found[i] = p.In(root)
	}
	return found, nil
}

// document returns the node above the root element, "/".
func document(root *Element) *Element { return New("").WithChildren(root) }

// navigator implements xpath.NodeNavigator, the XPath library's cursor, for a tree of Elements. Elements have no parent pointers,
// so it keeps a stack of the ancestors. An element's text is presented as its first child.
type navigator struct {
	stack     []ancestor       // from the document down; never empty
	attr      int              // index of the attribute it is on, or noAttr
	onText    bool             // on the text of the innermost element
	movesLeft *int             // moves that this cursor and its copies may still make
	numbers   map[place]uint64 // shared with its copies too
}

type ancestor struct {
	e *Element
	i int // position among the parent's children
}

const noAttr = -1

// step counts one move. It aborts an evaluation that makes too many with a panic, which XPath.find turns into an error.
func (n *navigator) step() {
	*n.movesLeft--
	if *n.movesLeft < 0 {
		panic("the expression is too expensive to evaluate: make it more specific")
	}
}

func (n *navigator) current() *Element { return n.stack[len(n.stack)-1].e }

// place is a node's position below the node with the number parent. A text has the index -1, and attributes have lower ones.
type place struct {
	parent uint64
	index  int
}

// Identity implements xpath.NodeIdentity. Without it the library counts a node's earlier siblings, which takes quadratic time.
func (n *navigator) Identity() (number uint64) {
	descend := func(index int) {
		at := place{number, index}
		if n.numbers[at] == 0 {
			n.numbers[at] = uint64(len(n.numbers)) + 1
		}
		number = n.numbers[at]
	}
	for _, s := range n.stack[1:] {
		descend(s.i)
	}
	switch {
	case n.attr != noAttr:
		descend(-2 - n.attr)
	case n.onText:
		descend(-1)
	}
	return number
}

// path leads from the root element to where the cursor is.
func (n *navigator) path() Path {
	if len(n.stack) < 2 {
		return Path{}
	}
	p := make(Path, 0, len(n.stack))
	for _, s := range n.stack[2:] { // skip the document and the root element
		p = append(p, s.i)
	}
	if n.current().name == commentName {
		p = p[:max(0, len(p)-1)]
	}
	return p
}

func (n *navigator) NodeType() xpath.NodeType {
	switch {
	case n.attr != noAttr:
		return xpath.AttributeNode
	case n.onText:
		return xpath.TextNode
	case len(n.stack) == 1:
		return xpath.RootNode
	case n.current().name == commentName:
		return xpath.CommentNode
	}
	return xpath.ElementNode
}

func (n *navigator) LocalName() string {
	switch n.NodeType() {
	case xpath.AttributeNode:
		return n.current().attrs[n.attr]
	case xpath.ElementNode:
		return n.current().name
	}
	return ""
}

func (n *navigator) Prefix() string { return "" }

func (n *navigator) Value() string {
	switch {
	case n.attr != noAttr:
		return n.current().values[n.attr]
	case n.onText || n.current().name == commentName:
		return n.current().Text()
	}
	var b strings.Builder
	for e := range All(n.current()) {
		n.step()
		if e.name != commentName {
			b.WriteString(e.Text())
		}
	}
	return b.String()
}

func (n *navigator) Copy() xpath.NodeNavigator {
	n.step()
	c := *n
	c.stack = slices.Clone(n.stack)
	return &c
}

func (n *navigator) MoveToRoot() {
	n.step()
	n.stack, n.attr, n.onText = n.stack[:1], noAttr, false
}

func (n *navigator) MoveToParent() bool {
	n.step()
	switch {
	case n.attr != noAttr:
		n.attr = noAttr
	case n.onText:
		n.onText = false
	case len(n.stack) == 1:
		return false
	default:
		n.stack = n.stack[:len(n.stack)-1]
	}
	return true
}

func (n *navigator) MoveToNextAttribute() bool {
	n.step()
	if n.onText || n.attr+1 >= len(n.current().attrs) {
		return false
	}
	n.attr++
	return true
}

func (n *navigator) MoveToChild() bool {
	n.step()
	if n.attr != noAttr || n.onText || n.current().name == commentName {
		return false
	}
	if n.current().Text() != "" {
		n.onText = true
		return true
	}
	return n.toChild(0)
}

func (n *navigator) toChild(i int) bool {
	e := n.current()
	if i < 0 || i >= len(e.children) {
		return false
	}
	n.onText = false
	n.stack = append(n.stack, ancestor{e.children[i], i})
	return true
}

// toSibling moves to child i of the parent. The parent's text, if any, is at -1.
func (n *navigator) toSibling(i int) bool {
	if n.attr != noAttr || len(n.stack) == 1 {
		return false
	}
	parent := n.stack[len(n.stack)-2].e
	switch {
	case i == -1 && parent.Text() != "":
		n.stack, n.onText = n.stack[:len(n.stack)-1], true
		return true
	case i < 0 || i >= len(parent.children):
		return false
	}
	n.stack[len(n.stack)-1] = ancestor{parent.children[i], i}
	return true
}

func (n *navigator) MoveToFirst() bool {
	n.step()
	if n.attr != noAttr || n.onText || len(n.stack) == 1 {
		return false
	}
	if n.toSibling(-1) {
		return true
	}
	return n.stack[len(n.stack)-1].i > 0 && n.toSibling(0)
}

func (n *navigator) MoveToNext() bool {
	n.step()
	if n.onText {
		return n.toChild(0)
	}
	return n.toSibling(n.stack[len(n.stack)-1].i + 1)
}

func (n *navigator) MoveToPrevious() bool {
	n.step()
	if n.onText {
		return false
	}
	return n.toSibling(n.stack[len(n.stack)-1].i - 1)
}

func (n *navigator) MoveTo(other xpath.NodeNavigator) bool {
	o, ok := other.(*navigator)
	if !ok || o.stack[0].e != n.stack[0].e {
		return false
	}
	n.stack = append(n.stack[:0], o.stack...)
	n.attr, n.onText = o.attr, o.onText
	return true
}
