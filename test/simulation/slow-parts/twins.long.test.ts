// @module-tag release/models

// The same properties, with ten times as many cases.
import './twins.test.ts';
