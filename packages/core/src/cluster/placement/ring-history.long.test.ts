// @module-tag release/models

// The same properties, with ten times as many cases.
import './ring-history.property.test.ts';
