package bound

// CBOR returns ErrExceeded if a body is beyond a limit.
func CBOR(body []byte) error {
	var t tally
	t.cbor(body)
	return t.err
}

// The major types of CBOR (RFC 8949, 3.1), and the byte that ends an item of indefinite length.
const (
	majorBytes = 2
	majorText  = 3
	majorArray = 4
	majorMap   = 5
	majorTag   = 6
	stopCode   = 0xff
)

// cbor counts the first item of data, and returns what follows it. It stops at a fault: the decoder checks the form before it decodes.
func (t *tally) cbor(data []byte) (rest []byte) {
	major, count, indefinite, data := cborHead(data)
	switch major {
	case majorBytes, majorText:
		size, rest := cborString(count, indefinite, data)
		t.value(size)
		return rest
	case majorArray, majorMap:
		t.open(major == majorMap)
		defer t.close()
		for ; (indefinite || count > 0) && len(data) > 0 && t.err == nil; count-- {
			if indefinite && data[0] == stopCode {
				return data[1:]
			}
			if major == majorMap {
				data = t.cborKey(data)
			}
			data = t.cbor(data)
		}
	default:
		t.value(1)
	}
	return data
}

func (t *tally) cborKey(data []byte) (rest []byte) {
	major, count, indefinite, rest := cborHead(data)
	if major != majorBytes && major != majorText {
		return t.cbor(data)
	}
	size, rest := cborString(count, indefinite, rest)
	t.key(size)
	return rest
}

// cborString returns the size of the string whose head was read, and what follows it.
func cborString(length uint64, indefinite bool, data []byte) (size int, rest []byte) {
	if !indefinite {
		size = int(min(length, uint64(len(data))))
		return size, data[size:]
	}
	for len(data) > 0 {
		if data[0] == stopCode {
			return size, data[1:]
		}
		_, length, _, data = cborHead(data)
		chunk, rest := cborString(length, false, data)
		size, data = size+chunk, rest
	}
	return size, nil
}

// cborHead reads the head of an item, and skips the tags before it. rest is nil if data ends too early.
func cborHead(data []byte) (major byte, argument uint64, indefinite bool, rest []byte) {
	for len(data) > 0 {
		major, argument, data = data[0]>>5, uint64(data[0]&31), data[1:]
		if argument >= 28 {
			return major, 0, true, data
		}
		if argument >= 24 {
			size := 1 << (argument - 24)
			if size > len(data) {
				break
			}
			argument = 0
			for _, c := range data[:size] {
				argument = argument<<8 | uint64(c)
			}
			data = data[size:]
		}
		if major != majorTag {
			return major, argument, false, data
		}
	}
	return 0, 0, false, nil
}
