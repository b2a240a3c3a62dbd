/* The field `shape` of a target file. */
#pragma once

#include "base/cluster/shape.h"
#include "targets/runtime/target_file.h"

struct declared_shape { /* zero-initialize */
    struct shape shape;
    struct shape_reader *reader; /* keeps the file's `group_of`; NULL if it has none */
};

/* Reads the shape for `size` slots, of which the last `spares` are vacant. Close it even after an error. */
[[nodiscard]] int declared_shape_open(struct declared_shape *d, const struct third_party_target *t, const char *spec,
                                      uint32_t size, uint32_t spares, struct error *e);
void declared_shape_close(struct declared_shape *d);
/* Returns the time that harrow allows for a failover, if the shape promises one but the file has no `failover`. */
uint64_t shape_assumed_failover_ns(const struct shape *declared, const struct third_party_target *t);
/* Returns the index of the key's group, or -1 with e set. Only for a shape that has_keys. */
[[nodiscard]] int declared_group_of(struct declared_shape *d, struct third_party_value key, struct error *e);
