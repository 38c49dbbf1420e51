"""python_api.py OLD NEW: prints TAP on whether the claudefs package below NEW has the API of that below OLD.

The API is each package's __all__, and the public members of those classes and of their bases in the
package. The sources are parsed, not imported, so claudefs.torch is covered without PyTorch.
"""

import ast
import sys
from pathlib import Path

Api = dict[str, ast.FunctionDef | None]  # None: a class, attribute or property


def definition(module: Path, name: str) -> tuple[Path, ast.stmt] | None:
    """Follows relative imports. None if the name comes from outside the package."""
    for node in ast.parse(module.read_text()).body:
        if isinstance(node, ast.ImportFrom) and node.level:
            source = module.parents[node.level - 1].joinpath(*(node.module or "").split("."))
            for alias in node.names:
                if (alias.asname or alias.name) == name:
                    return definition(source / "__init__.py" if source.is_dir() else source.with_suffix(".py"), alias.name)
        elif name in bound_names(node):
            return module, node
    return None


def bound_names(node: ast.stmt) -> list[str]:
    if isinstance(node, ast.ClassDef | ast.FunctionDef):
        return [node.name]
    targets = node.targets if isinstance(node, ast.Assign) else [node.target] if isinstance(node, ast.AnnAssign) else []
    return [target.id for target in targets if isinstance(target, ast.Name)]


def as_function(node: ast.stmt) -> ast.FunctionDef | None:
    if not isinstance(node, ast.FunctionDef):
        return None
    is_property = any(ast.unparse(decorator).endswith(("property", ".setter")) for decorator in node.decorator_list)
    return None if is_property else node


def members(module: Path, cls: ast.ClassDef) -> Api:
    found: Api = {}
    for base in reversed(cls.bases):
        if inherited := definition(module, ast.unparse(base)):
            found |= members(*inherited)
    for node in cls.body:
        found |= {name: as_function(node) for name in bound_names(node) if name[0] != "_" or name.endswith("__")}
    return found


def read_api(top: Path) -> Api:
    api: Api = {}
    for init in sorted(top.glob("claudefs/**/__init__.py")):
        package = ".".join(init.parent.relative_to(top).parts)
        exported = definition(init, "__all__")
        for name in ast.literal_eval(exported[1].value) if exported else []:
            module, node = definition(init, name)
            api[f"{package}.{name}"] = as_function(node)
            if isinstance(node, ast.ClassDef):
                api |= {f"{package}.{name}.{member}": value for member, value in members(module, node).items()}
    return api


def defaults(args: ast.arguments) -> dict[str, str | None]:
    """Of each named parameter; None if it is required."""
    positional = args.posonlyargs + args.args
    values = [None] * (len(positional) - len(args.defaults)) + args.defaults + args.kw_defaults
    return {arg.arg: value and ast.unparse(value) for arg, value in zip(positional + args.kwonlyargs, values, strict=True)}


def broken_calls(old: ast.arguments, new: ast.arguments) -> list[str]:
    """The reasons why a valid call of the old function may fail, or mean something else."""
    was, now = defaults(old), defaults(new)
    old_order, new_order = ([arg.arg for arg in args.posonlyargs + args.args] for args in (old, new))
    reasons = [f"{name} is gone" for name in was if name not in now]
    reasons += [f"{name} is new and required" for name in now if name not in was and now[name] is None]
    reasons += [f"{name} no longer defaults to {was[name]}" for name in was if was[name] and now.get(name) != was[name]]
    if new_order[: len(old_order)] != old_order or len(new.posonlyargs) > len(old.posonlyargs):
        reasons.append("the positional parameters have changed")
    if (old.vararg and not new.vararg) or (old.kwarg and not new.kwarg):
        reasons.append("it no longer takes further arguments")
    return reasons


def problems(name: str, old: Api, new: Api) -> list[str]:
    if name not in new:
        return ["it is gone"]
    if old[name] and new[name]:
        return broken_calls(old[name].args, new[name].args)
    return ["it has changed between a method and an attribute"] if old[name] or new[name] else []


def main() -> None:
    old, new = (read_api(Path(top)) for top in sys.argv[1:3])
    print(f"1..{len(old)}")
    for number, name in enumerate(old, 1):
        found = problems(name, old, new)
        print(f"not ok {number} - {name}: {'; '.join(found)}" if found else f"ok {number} - {name}")


if __name__ == "__main__":
    main()
