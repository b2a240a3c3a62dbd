/* Compose files and Kubernetes manifests as targets. Lua code turns them into the text of an ordinary target file with
 * `services`. No other code knows their fields. A stored run keeps this text, and needs them only for its secrets.
 *
 *   formats.lua      chooses the translation: ../compose/ or ../kubernetes/
 *   findings.lua     collects what a translation refuses and ignores
 *   target_text.lua  writes the target file */
#pragma once

#include "base/base.h"

/* Appends the target file to `out`. It loads the images, which may take minutes. A process translates a path once. */
[[nodiscard]] int translate_target(const char *path, struct buffer *out, struct error *e);
