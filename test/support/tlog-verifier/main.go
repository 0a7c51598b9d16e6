// Command tlog-verifier checks a log with Go's sumdb packages, which share no code with Lockholm.
//
// Usage: tlog-verifier FOLDER KEY [OLD-CHECKPOINT]
//
// FOLDER has the files checkpoint, envelopes (one in each line), and LEVEL-INDEX for each tile.
package main

import (
	"bytes"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

type folder string

func (f folder) file(name string) []byte       { return must(os.ReadFile(filepath.Join(string(f), name))) }
func (folder) Height() int                     { return 8 }
func (folder) SaveTiles([]tlog.Tile, [][]byte) {}

func (f folder) ReadTiles(tiles []tlog.Tile) (data [][]byte, err error) {
	for _, tile := range tiles {
		data = append(data, f.file(fmt.Sprintf("%d-%d", tile.L, tile.N))[:tile.W*tlog.HashSize])
	}
	return data, nil
}

func open(signed []byte, key string) tlog.Tree {
	lines := strings.Split(must(note.Open(signed, note.VerifierList(must(note.NewVerifier(key))))).Text, "\n")
	return tlog.Tree{N: must(strconv.ParseInt(lines[1], 10, 64)), Hash: must(tlog.ParseHash(lines[2]))}
}

func main() {
	files, key := folder(os.Args[1]), os.Args[2]
	tree := open(files.file("checkpoint"), key)
	hashes := tlog.TileHashReader(tree, files)
	for i, envelope := range bytes.Split(files.file("envelopes"), []byte("\n"))[:tree.N] {
		proof := must(tlog.ProveRecord(tree.N, int64(i), hashes))
		must(0, tlog.CheckRecord(proof, tree.N, tree.Hash, int64(i), tlog.RecordHash(envelope)))
	}
	if len(os.Args) > 3 {
		old := open([]byte(os.Args[3]), key)
		must(0, tlog.CheckTree(must(tlog.ProveTree(tree.N, old.N, hashes)), tree.N, tree.Hash, old.N, old.Hash))
	}
	fmt.Println(tree.N)
}
