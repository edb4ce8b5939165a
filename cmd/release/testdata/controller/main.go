// Command controller stands for a user's controller. It only takes part in an election.
package main

import (
	"context"
	"flag"
	"log"

	"k8s.io/client-go/tools/clientcmd"

	"example.org/controller/internal/operator"
)

func main() {
	kubeconfig := flag.String("lease-kubeconfig", "", "file")
	flag.Parse()
	config, err := clientcmd.BuildConfigFromFlags("", *kubeconfig)
	if err != nil {
		log.Fatal(err)
	}
	m, err := operator.New(config)
	if err != nil {
		log.Fatal(err)
	}
	if err := m.Start(context.Background()); err != nil {
		log.Fatal(err)
	}
}
