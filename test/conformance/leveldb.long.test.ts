// @module-tag release/storage

// The same properties, with ten times as many cases.
import './leveldb.test.ts';
