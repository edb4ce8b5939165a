package english

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestNumbersHaveCommasBetweenTheirThousands(t *testing.T) {
	for n, text := range map[int]string{0: "0", 999: "999", 1000: "1,000", -999: "-999", -1000: "-1,000", 123456: "123,456", 1234567: "1,234,567"} {
		assert.Equal(t, text, Number(n))
	}
	assert.Equal(t, "1 fault", Count(1, "fault"))
	assert.Equal(t, "1,000 faults", Count(1000, "fault"))
}
