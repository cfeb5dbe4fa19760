//go:build go1.25

package raftdriver

import (
	"bytes"
	"encoding/json"
)

// mostKnownBytes limits the texts that a decoder remembers.
const mostKnownBytes = 16 << 20

// decoder reads requests. They repeat the same few inputs again and again, so it decodes each of them once.
type decoder struct {
	starts memory[request]
	inputs memory[Input]
	buffer []Input
}

// decode returns a request whose list of inputs is valid until the next one is decoded.
func (d *decoder) decode(line []byte) (request, error) {
	if r, ok := d.decodeInParts(line); ok {
		return r, nil
	}
	var r request
	err := json.Unmarshal(line, &r)
	return r, err
}

// decodeInParts understands a line as the checker writes it. The marks at which it cuts have quotes that are not
// escaped, so no string contains them.
func (d *decoder) decodeInParts(line []byte) (request, bool) {
	const list = `"inputs":[`
	head, rest, _ := bytes.Cut(line, []byte(list))
	rest, ok := bytes.CutSuffix(rest, []byte(`]}`))
	if !ok {
		return request{}, false
	}
	r, ok := d.starts.decode(head, list+`]}`)
	d.buffer = d.buffer[:0]
	for ok && len(rest) > 0 {
		text := rest
		if end := bytes.Index(rest, []byte(`},{"input":`)); end >= 0 {
			text, rest = rest[:end+1], rest[end+2:]
		} else {
			rest = nil
		}
		var input Input
		input, ok = d.inputs.decode(text, "")
		d.buffer = append(d.buffer, input)
	}
	return request{r.Start, d.buffer}, ok
}

// memory has decoded values by their texts.
type memory[T any] struct {
	known map[string]T
	size  int
}

// decode decodes a text, which the suffix makes complete.
func (m *memory[T]) decode(text []byte, suffix string) (T, bool) {
	if value, ok := m.known[string(text)]; ok {
		return value, true
	}
	var value T
	if json.Unmarshal([]byte(string(text)+suffix), &value) != nil {
		return value, false
	}
	if m.known == nil || m.size > mostKnownBytes {
		m.known, m.size = map[string]T{}, 0
	}
	m.known[string(text)] = value
	m.size += len(text)
	return value, true
}
