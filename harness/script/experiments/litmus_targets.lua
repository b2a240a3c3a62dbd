-- Finds the pods of a Litmus experiment. Litmus turns an engine's `appinfo` or `selectors` into a list of targets,
-- unless the variable TARGETS has that list. A target has a `kind`, a `namespace`, and `labels` or `names`.
local core = ...
local selectors = core.import("harness/script/experiments/selectors.lua")
local source = core.import("harness/script/experiments/source.lua")

local function words_of(text) return core.words((text:gsub(",", " "))) end

-- Returns the terms of a selector such as "app in (db,pay),tier!=cache", and whether each has an equals sign.
local function parse_labels(field, text)
  local terms, are_plain = {}, true
  text = text:gsub("%b()", function(set) return (set:gsub(",", " ")) end)
  for part in text:gmatch("[^,]+") do
    local key, sign, value = part:match("^%s*([^%s!=]+)%s*(!?)==?%s*(%S*)%s*$")
    local set_key, operator, set = part:match("^%s*(%S+)%s+(%a+)%s*%((.*)%)%s*$")
    local negation, name = part:match("^%s*(!?)%s*([%w./_-]+)%s*$")
    if key then
      terms[#terms + 1] = { key = key, values = { value }, excludes = sign == "!" }
    elseif (operator == "in" or operator == "notin") and set:find("%S") then
      terms[#terms + 1] = { key = set_key, values = core.words(set), excludes = operator == "notin" }
    elseif name then
      terms[#terms + 1] = { key = name, excludes = negation == "!" }
    else
      field:refuse("expected labels such as app=db, tier!=cache or app in (db,web)")
    end
    are_plain = are_plain and key ~= nil
  end
  return terms, are_plain
end

local function selection_of(target, terms)
  local selection, field, namespace = selectors.all(target.field), target.field, target.namespace
  if target.names then
    local namespaces = {}
    for i in ipairs(target.names) do namespaces[i] = namespace end
    selection:named(field, target.kind == "pod" and "pod" or "workload", target.names, namespaces)
  else
    selection:namespaces(target.namespace_field or field, { namespace })
  end
  for _, term in ipairs(terms) do
    selection[term.excludes and "without_label" or "label"](selection, field, term.key, term.values)
  end
  if target.kind ~= "pod" then selection:workload_kind(field, target.kind) end
  return selection
end

-- Litmus 3 takes the pods with any of the labels, and Litmus 2 those with all of them. Only Litmus 2 reads a term
-- without an equals sign, and a role makes sense only within the other terms.
local function add_selections(list, target)
  local terms, are_plain = parse_labels(target.field, target.labels or "")
  local alternatives = {}
  for i, term in ipairs(are_plain and terms[2] and terms or {}) do
    alternatives[i] = selection_of(target, { term })
    are_plain = are_plain and not alternatives[i].role
  end
  if not (are_plain and terms[2]) then return table.insert(list, selection_of(target, terms)) end
  target.field:note("a pod needs only one of these labels, as in Litmus 3; to require all, write KEY in (VALUE)")
  table.move(alternatives, 1, #alternatives, #list + 1, list)
end

local function nonempty(text) return text ~= "" and text or nil end

local function parse_targets(field)
  local targets = {}
  for part in field:text():gmatch("[^;]+") do
    local kind, namespace, filter = part:match("^%s*([^:]*):([^:]*):%s*%[?(.-)%]?%s*$")
    if not kind then field:refuse("expected KIND:NAMESPACE:[LABELS or NAMES], as in deployment:shop:[app=web]") end
    local has_labels = filter:find("[=(]") or filter == ""
    targets[#targets + 1] = { field = field, kind = kind == "KIND" and "" or kind, namespace = nonempty(namespace),
      labels = has_labels and filter or nil, names = not has_labels and words_of(filter) or nil }
  end
  return targets[1] and targets or field:refuse("expected at least one target")
end

local function engine_targets(spec)
  local app, given, targets = spec:get("appinfo"), spec:get("selectors"), {}
  local key = given:get("workloads").given and "workloads" or "pods"
  for i, item in given:get(key):each("list") do
    local names = nonempty(item:get("names"):text(key == "workloads" and "" or nil))
    targets[i] = { field = item, kind = key == "pods" and "pod" or item:get("kind"):text(""),
      namespace = nonempty(item:get("namespace"):text("")), names = names and words_of(names) }
    if key == "workloads" and names then item:note_keys("labels", "`names` overrides this, as in Litmus") end
    if not names then targets[i].labels = item:get("labels"):text() end
  end
  if key == "workloads" then given:note_keys("pods", "`workloads` overrides this, as in Litmus") end
  if targets[1] then
    spec:note_keys("appinfo", "`selectors` overrides this, as in Litmus")
    return targets
  end

  local label, namespace = app:get("applabel"), app:get("appns")
  return { { field = label, kind = app:get("appkind"):text(""), labels = label:text(""), namespace_field = namespace,
    namespace = nonempty(namespace:text("")), is_empty = label:text("") == "" and not namespace.given } }
end

-- Returns the NodeSample, and the most nodes that it can have if that is known.
local function sample_of(spec, env)
  local pods, listed = env:get("TARGET_PODS"), env:get("TARGETS")
  local low, high = env:get("PODS_AFFECTED_PERC"):range(0, 100, 0)
  local targets = engine_targets(spec)
  if listed.given then targets = parse_targets(listed) end
  if pods.given then
    targets = { { field = pods, kind = "pod", names = words_of(pods:text()),
      namespace = targets[1].namespace or spec.file.namespace.value } }
  end
  if targets[1].is_empty then targets[1].field:refuse("name the pods with this field, `selectors` or TARGET_PODS") end

  local list, names_pods = {}, false
  for _, target in ipairs(targets) do
    add_selections(list, target)
    names_pods = names_pods or target.kind == "pod"
  end
  local selection = selectors.union(targets[1].field, list)
  local who, count = selection:who(), selection.nodes and #selection.nodes
  if names_pods then return { who = who }, count end
  if high == 0 then return { who = who, count = 1 }, 1 end
  return { who = who, percent = low == high and low or source.call("random", low, high), round_down = true },
    count and math.max(1, count * high // 100)
end

return { sample_of = sample_of }
