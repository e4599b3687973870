// Prints the checksum that the test in ../go_sort.rs expects: go run go_sort.go
package main

import (
	"fmt"
	"hash/crc32"
	"sort"
)

type element struct {
	key uint32
	id  byte
}

type byKey []element

func (list byKey) Len() int           { return len(list) }
func (list byKey) Less(a, b int) bool { return list[a].key < list[b].key }
func (list byKey) Swap(a, b int)      { list[a], list[b] = list[b], list[a] }

func main() {
	random := uint32(1)
	checksum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	for round := range uint32(3000) {
		keys := 2 + round%40
		var list byKey
		for id := range byte(60) {
			random = random*1664525 + 1013904223
			list = append(list, element{(random >> 16) % keys, id})
			sort.Sort(list)
			for _, element := range list {
				checksum.Write([]byte{element.id})
			}
		}
	}
	fmt.Println(checksum.Sum32())
}
