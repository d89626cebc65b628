// @module-tag release/models

import './automatic-batching.property.test.ts';
