/* The failover time of a target file without `failover`. It is generous, so that no correct system misses it: the
 * slowest shipped one, ZooKeeper, declares 20 s. */
#pragma once

#include "base/base.h"

#define FAILOVER_DEFAULT_NS (30 * NS_PER_S)
