package testbed

import (
	"errors"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// Detour is one client's own way to all nodes, which can fail while the other clients get through. It ends in the clients' usual links.
type Detour struct {
	links    *links
	ports    []*proxyPort
	reserved []*port
	refusing bool
}

// detourWay is the direction of all connections of a Detour.
var detourWay = direction{from: nemesis.Client}

// NewDetour returns a Detour that works. The caller must close it. Its methods must not be called at the same time.
func (t *Testbed) NewDetour() (*Detour, error) {
	d := &Detour{links: newLinks(), refusing: true}
	for _, node := range t.order {
		p, err := reservePort()
		if err != nil {
			d.Close()
			return nil, err
		}
		d.reserved, d.ports = append(d.reserved, p), append(d.ports, newProxyPort(d.links, detourWay, p.address, t.net.addresses(node).public))
	}
	if err := d.Heal(); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// URLs returns one URL for each node.
func (d *Detour) URLs() (urls []string) {
	for _, p := range d.ports {
		urls = append(urls, "https://"+p.address)
	}
	return urls
}

// Silence holds back all data. It arrives after Heal.
func (d *Detour) Silence() { d.set(nemesis.Condition{Drop: true}) }

// Refuse resets all connections, and refuses new ones.
func (d *Detour) Refuse() {
	d.refusing = true
	d.set(nemesis.Condition{Reset: true})
	for _, p := range d.ports {
		p.shut()
		p.reset()
	}
}

// Heal ends Silence and Refuse.
func (d *Detour) Heal() (err error) {
	d.set(nemesis.Condition{})
	if d.refusing {
		d.refusing = false
		for _, p := range d.ports {
			err = errors.Join(err, p.open())
		}
	}
	return err
}

// Close breaks all connections, and frees the ports.
func (d *Detour) Close() {
	for i, p := range d.ports {
		p.close()
		d.reserved[i].release()
	}
}

func (d *Detour) set(c nemesis.Condition) {
	d.links.set(detourWay, c)
	d.links.set(detourWay.back(), c)
}
