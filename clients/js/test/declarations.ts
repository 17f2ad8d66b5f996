// Compiles only if src/ provides what byzantine.d.ts declares, and exports nothing else.

import type * as declared from '../byzantine.js'
import type * as declaredEpochs from '../byzantine-epochs.js'
import type * as declaredReads from '../byzantine-reads.js'
import * as source from '../src/index.js'

// The declared constructor is private, so the error class is compared by its instances.
source satisfies Omit<typeof declared, 'ByzantineError'>
source.ByzantineError.prototype satisfies declared.ByzantineError

declare const exported: keyof typeof source
exported satisfies keyof typeof declared

source satisfies typeof declaredEpochs
source satisfies typeof declaredReads
