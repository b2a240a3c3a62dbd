/* What the files of harrow replay share. */
#pragma once

#include "harness/cli/replay/replay.h"

extern const struct replay_observer pcap_observer;
extern const struct replay_observer spans_observer;

/* Prints how a finished replay compares with the stored run. Returns true if they differ though nothing has changed. */
bool replay_differs(const struct replay *r);
