//! `installer PREFIX SPEC…` installs packages of conda-forge into a new folder.

use rattler::install::Installer;
use rattler_conda_types::{Channel, ChannelConfig, MatchSpec, ParseStrictness, Subdir};
use rattler_repodata_gateway::Gateway;
use rattler_solve::{SolverImpl as _, SolverTask, resolvo::Solver};
use rattler_virtual_packages::{VirtualPackageOverrides, VirtualPackages};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let prefix = std::path::absolute(arguments.next().ok_or("usage: installer PREFIX SPEC…")?)?;
    let specs = arguments.map(|spec| MatchSpec::from_str(&spec, ParseStrictness::Lenient));
    let specs: Vec<MatchSpec> = specs.collect::<Result<_, _>>()?;
    let config = ChannelConfig::default_with_root_dir(prefix.clone());
    let channel = Channel::from_str("conda-forge", &config)?;
    let platforms = [Subdir::current().ok_or("unknown platform")?, Subdir::NoArch];
    let found = Gateway::new().query([channel], platforms, specs.clone()).recursive(true).await?;
    let machine = VirtualPackages::detect(&VirtualPackageOverrides::default(), None)?;
    let virtual_packages = machine.into_generic_virtual_packages().collect();
    let task = SolverTask { specs, virtual_packages, ..SolverTask::from_iter(&found.repodata) };
    Installer::new().install(prefix, Solver.solve(task)?.records).await?;
    Ok(())
}
